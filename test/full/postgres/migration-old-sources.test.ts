import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Direction, nodeSpec } from '../../../core/index.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { writeOwned } from '../../../lab/postgres/first-node.js';
import { resolveOwner } from '../../../adapters/hosts/local/run-as.js';
import { readResidue } from '../../../adapters/systems/postgres/major/finalize.js';
import { cutOver } from '../../../adapters/systems/postgres/major/cutover/cut-over.js';
import { createMigration } from '../../../adapters/systems/postgres/major/migration.js';
import { limitRetainedWal } from '../../../adapters/systems/postgres/major/stream/wal-retention.js';
import {
  createSubscription,
  subscriptionConninfo,
} from '../../../adapters/systems/postgres/major/stream/subscription.js';
import { locatePrimary } from '../../../adapters/systems/postgres/server/primary.js';
import { crashAtStep } from '../../adapters/systems/postgres/major/cutover/crash-at-step.js';
import {
  readLogins,
  createCutoverPair,
  type CutoverPair,
  validated,
} from '../../adapters/systems/postgres/major/cutover/cutover-pair.js';
import { waitForDrain, switchUnderLoad } from '../../adapters/systems/postgres/major/cutover/under-load.js';
import { makeCertificates } from '../../support/etcd/tls.js';
import type { SampleVersion } from '../../../lab/postgres/binaries.js';

const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };
const asynchronous = { synchronous: false };

async function withStream(version: SampleVersion, body: (two: CutoverPair) => Promise<void>): Promise<void> {
  const two = await createCutoverPair({ version });
  try {
    await two.exported();
    await two.stream.startStream(two.pair, 'forward', asynchronous, two.ctx);
    await body(two);
    for (const side of ['source', 'destination'] as const)
      expect(await readResidue(two.sessions, two.pair[side])).toEqual([]);
  } finally {
    await two.destroy();
  }
}

async function expectEqualAtCut({ sessions, pair, ctx }: CutoverPair, direction: Direction): Promise<void> {
  const facet = createMigration(sessions);
  const cut = await facet.cut(pair, { name: direction, direction, ...limits }, ctx);
  for (const { table } of await facet.tables(pair, 'source', direction, ctx)) {
    const here = await facet.hashRange(pair, cut, 'source', { table, from: 0 }, ctx);
    expect(here).not.toHaveProperty('void');
    expect(await facet.hashRange(pair, cut, 'destination', { table, from: 0 }, ctx)).toEqual(here);
  }
  await facet.releaseCut(pair, cut, ctx);
}

/**
 * Writes more than `logical_decoding_work_mem`, so that versions that support it stream before the commit.
 */
async function writeLargeTransaction(two: CutoverPair, direction: Direction): Promise<void> {
  const side = direction === 'forward' ? 'source' : 'destination';
  await two.sql(side, "INSERT INTO events SELECT repeat('x', 100) FROM generate_series(1, 5000)");
}

describe.each(['13.23', '14.23', '15.18', '16.14'] as const)('from %s to 18', (version) => {
  it('R-MIG-2: cuts over and fails back repeatedly under load, then finalizes', () =>
    withStream(version, async (two) => {
      const { pair, ctx } = two;
      for (const side of ['source', 'destination'] as const) {
        await two.sql(side, "ALTER SYSTEM SET logical_decoding_work_mem = '64kB'");
        await two.sql(side, 'SELECT pg_reload_conf()');
      }
      await two.stream.startStream(pair, 'back', asynchronous, ctx);
      await writeLargeTransaction(two, 'forward');
      const gaps = await switchUnderLoad(two, ['forward', 'back', 'forward', 'back']);
      await expectEqualAtCut(two, 'forward');
      gaps.push(...(await switchUnderLoad(two, ['forward'])));
      console.log(`write gaps from ${version}: ${gaps.join(', ')} ms`);
      await writeLargeTransaction(two, 'back');
      await expectEqualAtCut(two, 'back');
      expect(await two.sql('source', 'SELECT count(*)::int AS n FROM events')).toEqual([{ n: 10_000 }]);
      expect(await two.sql('destination', 'SELECT subname FROM pg_subscription')).toEqual([]);

      await two.sql('source', "INSERT INTO notes VALUES (1, 'in the way')");
      await two.sql('source', "ALTER SYSTEM SET wal_retrieve_retry_interval = '1s'");
      await two.sql('source', 'SELECT pg_reload_conf()');
      await two.sql('destination', "INSERT INTO notes VALUES (1, 'right')");
      await until('what cannot be applied is told', async () =>
        /rollgate_back on pg-1 (exited|had \d+ apply error)/.test(
          (await two.stream.stream(pair, 'back', ctx)).error ?? '',
        ),
      );
      const { accept } = createMigration(two.sessions);
      await expect(accept(pair, {}, ctx)).rejects.toMatchObject({ code: 'FENCE_BYPASSED' });
      await two.sql('source', 'DELETE FROM notes');
      await two.sql(
        'source',
        "UPDATE rollgate_migration.fact SET value = to_jsonb(pg_current_wal_insert_lsn()) WHERE name = 'fenced-writes-resolved'",
      );
      await waitForDrain(two, 'back');
      await expectEqualAtCut(two, 'back');
      await accept(pair, { compared: true }, ctx);
    }));

  it('R-MIG-2: has every acknowledged write on the source and fails back with synchronous reverse replication', () =>
    withStream(version, async (two) => {
      const { stream, change, pair, ctx } = two;
      const waitFor = async (names: string): Promise<void> => {
        await two.sql('destination', `ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
        await two.sql('destination', 'SELECT pg_reload_conf()');
      };
      const move = async (direction: Direction) =>
        change.cutOver(
          pair,
          direction,
          await change.fence(pair, direction, limits, ctx),
          validated(direction),
          ctx,
        );
      await stream.startStream(pair, 'back', { synchronous: true }, ctx);
      await waitFor('rollgate_back');
      await until(
        'commits wait for the source',
        async () =>
          (await two.sql('destination', "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'"))
            .length === 1,
      );
      await move('forward');
      await stream.stopStream(pair, 'forward', ctx);
      for (let id = 1; id <= 20; id++) {
        await two.sql('destination', 'INSERT INTO notes VALUES ($1)', [id]);
        expect(await two.sql('source', 'SELECT id FROM notes WHERE id = $1', [id])).toEqual([{ id }]);
      }
      await stream.startStream(pair, 'forward', asynchronous, ctx);
      await move('back');
      await waitFor('');
      await createMigration(two.sessions).discard(pair, ctx);
    }));

  it('R-MIG-5: blocks DDL, detects a write while the publication is muted, and discards the migration', () =>
    withStream(version, async (two) => {
      const { pair, ctx } = two;
      const before = await readLogins(two, 'source');
      const owner = await two.login('source', 'owner');
      await expect(owner.query('ALTER TABLE notes ADD more int')).rejects.toMatchObject({ code: '55000' });
      await owner.query(
        'CREATE TEMPORARY TABLE mine (id int); ALTER TABLE mine ADD more int; DROP TABLE mine',
      );
      await owner.end();
      expect(await two.sql('destination', 'SELECT suborigin FROM pg_subscription')).toEqual([
        { suborigin: version === '16.14' ? 'none' : 'any' },
      ]);

      const proof = await two.change.fence(pair, 'forward', limits, ctx);
      const open = (options = {}) =>
        cutOver(two.sessions, pair, 'forward', proof, validated('forward'), ctx, options);
      await crashAtStep(two, 'verified', (onStep) => open({ onStep }));
      await two.sql('source', "INSERT INTO events VALUES ('hidden')");
      await waitForDrain(two, 'forward');
      await expect(open()).rejects.toMatchObject({
        code: 'FENCE_VOID',
        message: expect.stringContaining('1 change bypassed') as string,
      });
      await createMigration(two.sessions).discard(pair, ctx);
      expect(await readLogins(two, 'source')).toEqual(before);
    }));

  it('R-MIG-5: drops both source slots automatically at the WAL limit, even an active one', () =>
    withStream(version, async (two) => {
      const { pair, ctx } = two;
      await two.change.fence(pair, 'forward', limits, ctx);
      const slots = async () => (await two.sql('source', 'SELECT FROM pg_replication_slots')).length;
      expect(await slots()).toBe(2);
      await limitRetainedWal(await locatePrimary(two.sessions, pair.source), 'forward', 1);
      await until('they are dropped', async () => (await slots()) === 0);
      await createMigration(two.sessions).discard(pair, ctx);
    }));
});

it('SYSTEM_REFUSED: reports why PostgreSQL 13 cannot subscribe, although its errors have no specific code', () =>
  withStream('13.23', async (two) => {
    const { sample, sessions, pair, ctx } = two;
    const { server } = await makeCertificates(join(sample.destination.directory, 'certificates'));
    const key = `${server.key}.own`;
    await writeOwned(
      key,
      await readFile(server.key),
      await resolveOwner(layoutOf(nodeSpec(pair.destination, 'new-1'))),
    );
    for (const setting of [`ssl_cert_file = '${server.cert}'`, `ssl_key_file = '${key}'`, 'ssl = on'])
      await two.sql('destination', `ALTER SYSTEM SET ${setting}`);
    await two.sql('destination', 'SELECT pg_reload_conf()');
    await until(
      'it speaks TLS',
      async () => (await two.sql<{ ssl: string }>('destination', 'SHOW ssl'))[0]?.ssl === 'on',
    );
    const subscribe = async (settings: object) => {
      const cluster = { ...pair.destination, settings: { ...pair.destination.settings, ...settings } };
      const wanted = {
        name: 'rollgate_back',
        conninfo: await subscriptionConninfo(sessions, cluster, 'new-1'),
        flushesEach: false,
      };
      await sessions.withClient(pair.source, 'pg-1', (client) =>
        createSubscription(client, 'pg-1', wanted, { version: 18, publications: ['rollgate_back'] }),
      );
    };
    await expect(subscribe({ user: 'nobody' })).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
    await expect(subscribe({ tls: { rejectUnauthorized: true } })).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
      remedy: expect.stringContaining('settings.tls.ca') as string,
    });
    await createMigration(sessions).discard(pair, ctx);
  }));
