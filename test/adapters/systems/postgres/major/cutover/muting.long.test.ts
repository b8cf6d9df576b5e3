import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Direction, type Pair, type Side, type SideFence } from '../../../../../../core/index.js';
import { loseNode, until } from '../../../../../../lab/postgres/sample-cluster.js';
import { cutOver } from '../../../../../../adapters/systems/postgres/major/cutover/cut-over.js';
import { fence, type FenceStep } from '../../../../../../adapters/systems/postgres/major/cutover/fence.js';
import { openSurvivor } from '../../../../../../adapters/systems/postgres/major/cutover/open-survivor.js';
import { createCut } from '../../../../../../adapters/systems/postgres/major/validation/cut.js';
import { openLockSession } from '../../../../../../adapters/systems/postgres/major/validation/cut-locks.js';
import { fenceBypass } from '../../../../../../adapters/systems/postgres/server/objects.js';
import { locatePrimary } from '../../../../../../adapters/systems/postgres/server/primary.js';
import type { Sessions } from '../../../../../../adapters/systems/postgres/server/sessions.js';
import { crashAtStep } from './crash-at-step.js';
import {
  readLogins,
  mutedPublications,
  createCutoverPair,
  type CutoverPair,
  unmuteManually,
  validated,
} from './cutover-pair.js';
import { waitForDrain, switchUnderLoad } from './under-load.js';

/*
 * The source runs PostgreSQL 13, which has no origin filter. Only muting the receiving cluster's publication
 * (`publish = ''`) prevents a replication loop. The tests share state and run in order.
 */

let two: CutoverPair;
/** The fence used by the successful cutover. */
let cutoverFence: SideFence;
beforeAll(async () => {
  two = await createCutoverPair({ version: '13.23', nodes: 2 });
  await two.sql('source', "ALTER SYSTEM SET synchronous_standby_names = ''");
  await two.sql('source', 'SELECT pg_reload_conf()');
  await two.exported();
  await start('forward');
  await start('back');
});
afterAll(() => two.destroy());

const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };
const start = (direction: Direction) =>
  two.stream.startStream(two.pair, direction, { synchronous: false }, two.ctx);
const fenceSender = (direction: Direction = 'forward') =>
  two.change.fence(two.pair, direction, limits, two.ctx);
const unfence = () => two.change.unfence(two.pair, 'forward', two.ctx);
const add = (side: Side, word: string) => two.sql(side, 'INSERT INTO events VALUES ($1)', [word]);
const copies = async (side: Side, word: string): Promise<number> =>
  (await two.sql(side, 'SELECT FROM events WHERE word = $1', [word])).length;

type Options = NonNullable<Parameters<typeof cutOver>[6]>;
const runCutover = (proof: SideFence, options: Options = {}, pair: Pair = two.pair) => {
  const direction = proof.side === 'source' ? 'forward' : 'back';
  return cutOver(two.sessions, pair, direction, proof, validated(direction), two.ctx, options);
};
const at = (wanted: string, act: () => Promise<unknown>): Options => ({
  async onStep(step) {
    if (step === wanted) await act();
  },
});
const refused = (code: string, words: string) => ({
  code,
  message: expect.stringContaining(words) as string,
});

/** Opens a session that the fence does not terminate, like that of a background worker. */
async function connectBypassingFence(): Promise<Client> {
  const client = new Client({
    ...two.sample.source.connection('pg-1'),
    application_name: 'rollgate test',
    options: fenceBypass,
  });
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

/** Asserts that only the source accepts writes and that they reach the target. */
async function expectSending(word: string): Promise<void> {
  expect(await two.change.open(two.pair, two.ctx)).toMatchObject({
    source: { value: true },
    destination: { value: false },
  });
  await add('source', word);
  await waitForDrain(two, 'forward');
  expect(await copies('destination', word)).toBe(1);
}

/** Asserts that an unreplicated write blocks fencing, then applies the error's remedy. */
async function expectBlockedAndRepair(word: string): Promise<void> {
  await expect(fenceSender()).rejects.toMatchObject(
    refused('GATE_HELD', '1 change bypassed the fence on pg-1'),
  );
  expect(await copies('destination', word)).toBe(0);
  await add('destination', word);
  await two.sql('source', "DELETE FROM rollgate_migration.fact WHERE name = 'unsent/forward'");
}

describe('R-MIG-2: bidirectional subscriptions', () => {
  it('the receiving cluster is muted and sends nothing back', async () => {
    expect([await mutedPublications(two, 'source'), await mutedPublications(two, 'destination')]).toEqual([
      [],
      ['rollgate_back'],
    ]);
    await expectSending('there');
    await waitForDrain(two, 'back');
    expect(await copies('source', 'there')).toBe(1);
  });

  it('each marker table replicates in one direction, even from a muted cluster', async () => {
    const mark = (side: Side, table: string) =>
      two.sql(side, `INSERT INTO rollgate_migration.${table} (name) VALUES ('one')`);
    await mark('source', 'marker_forward');
    await mark('destination', 'marker_back');
    // A marker that looped back would stop replication with a duplicate key error.
    for (const direction of ['forward', 'back', 'forward'] as const) await waitForDrain(two, direction);
    const both = `SELECT name FROM rollgate_migration.marker_forward UNION ALL SELECT name FROM rollgate_migration.marker_back`;
    for (const side of ['source', 'destination'] as const) expect(await two.sql(side, both)).toHaveLength(2);
  });

  it('does not use origin = none, which PostgreSQL 13 ignores', async () => {
    expect(await two.sql('destination', 'SELECT suborigin FROM pg_subscription')).toEqual([
      { suborigin: 'any' },
    ]);
  });

  it('GATE_HELD: a manually muted source does not count as replicating', async () => {
    await two.sql(
      'source',
      "SET rollgate.migration = 'on'; ALTER PUBLICATION rollgate_forward SET (publish = '')",
    );
    expect(await two.stream.stream(two.pair, 'forward', two.ctx)).toMatchObject({
      flowing: { value: false },
      error: expect.stringContaining('was altered') as string,
    });
    await expect(fenceSender()).rejects.toMatchObject(refused('GATE_HELD', 'was altered'));
    await unmuteManually(two, 'forward');
  });
});

describe('R-SAFE-4: the source keeps replicating after an aborted cutover', () => {
  it('FENCE_VOID: the marker is missing when the target is about to be unfenced', async () => {
    const lost = () => two.sql('destination', 'DELETE FROM rollgate_migration.marker_forward');
    await expect(runCutover(await fenceSender(), at('verified', lost))).rejects.toMatchObject(
      refused('FENCE_VOID', 'missing the last write'),
    );
    expect([await mutedPublications(two, 'source'), await mutedPublications(two, 'destination')]).toEqual([
      ['rollgate_forward'],
      ['rollgate_back'],
    ]);
    await unfence();
    await expectSending('after a lost marker');
  });

  it('FENCE_VOID: a write before muting is replicated, and detected even if acknowledged', async () => {
    const proof = await fenceSender();
    await add('source', 'before the muting');
    await waitForDrain(two, 'forward');
    await expect(runCutover(proof)).rejects.toMatchObject(refused('FENCE_VOID', '1 change bypassed'));
    expect(await mutedPublications(two, 'source')).toEqual([]);
    await unfence();
    expect(await copies('destination', 'before the muting')).toBe(1);
  });

  it('FENCE_VOID, GATE_HELD: a write hidden by muting blocks fencing until it is repaired', async () => {
    const hidden = async () => {
      await add('source', 'hidden');
      await waitForDrain(two, 'forward');
    };
    await expect(runCutover(await fenceSender(), at('muted', hidden))).rejects.toMatchObject(
      refused('FENCE_VOID', '1 change bypassed'),
    );
    await unfence();
    await expectBlockedAndRepair('hidden');
    await expectSending('after a hidden write');
  });

  it('R-SAGA-1: a retried cutover or fence detects a write made while no worker was running', async () => {
    const proof = await fenceSender();
    await crashAtStep(two, 'verified', (onStep) => runCutover(proof, { onStep }));
    await two.sql('source', "SET synchronous_commit = off; INSERT INTO events VALUES ('unwatched')");
    await expect(runCutover(proof)).rejects.toMatchObject(refused('FENCE_VOID', '1 change bypassed'));
    await expectBlockedAndRepair('unwatched');
    await expectSending('after an unwatched write');
  });

  it('FENCE_VOID: a transaction that spans muting is terminated before replication resumes', async () => {
    const stray = await connectBypassingFence();
    const begin = () => stray.query("BEGIN; INSERT INTO events VALUES ('across')");
    await expect(runCutover(await fenceSender(), at('closed', begin))).rejects.toMatchObject(
      refused('FENCE_VOID', 'transactions: rollgate test'),
    );
    await stray.query("INSERT INTO events VALUES ('across')");
    await unfence();
    await expect(stray.query('COMMIT')).rejects.toThrow();
    expect(await copies('source', 'across')).toBe(0);
    await expectSending('after an open transaction');
  });

  it('FENCE_VOID: a transaction that predates the fence bypasses it', async () => {
    const stray = await connectBypassingFence();
    await stray.query('BEGIN; SELECT pg_current_xact_id()');
    const proof = await fenceSender();
    await stray.query("INSERT INTO events VALUES ('older'); COMMIT");
    await stray.end();
    await expect(runCutover(proof)).rejects.toMatchObject(refused('FENCE_VOID', '1 change bypassed'));
    await unfence();
  });

  it('FENCE_VOID: does not mute the source if its fence was lifted', async () => {
    await expect(runCutover(await fenceSender(), at('closed', unfence))).rejects.toMatchObject(
      refused('FENCE_VOID', 'lifted or replaced'),
    );
    await expectSending('after a late muting');
  });

  it('R-SAGA-1: a muted source that is fenced again resumes replication when the fence expires', async () => {
    const proof = await fenceSender();
    await crashAtStep(two, 'verified', (onStep) => runCutover(proof, { onStep }));
    const onStep = async (step: FenceStep): Promise<void> => {
      if (step !== 'logins-disabled') return;
      await until('it is open', async () => (await readLogins(two, 'source')).app === true);
      await expectSending('opened by itself');
    };
    await expect(
      fence(two.sessions, two.pair, 'forward', { maxWritePauseMs: 1000, timeoutMs: 5000, onStep }, two.ctx),
    ).rejects.toMatchObject({ code: 'FENCE_LATE' });
    expect(await copies('destination', 'opened by itself')).toBe(1);
  });

  it('FENCE_VOID: a Patroni standby that missed the muting could cause a loop if promoted', async () => {
    const { source } = two.pair;
    const pair = { ...two.pair, source: { ...source, settings: { ...source.settings, manager: 'patroni' } } };
    const standby = new Client(two.sample.source.connection('pg-2'));
    await standby.connect();
    const [receiver] = (await standby.query<{ pid: number }>('SELECT pid FROM pg_stat_wal_receiver')).rows;
    await standby.end();
    if (!receiver) throw new Error('pg-2 does not stream');
    const proof = await two.change.fence(pair, 'forward', limits, two.ctx);
    process.kill(receiver.pid, 'SIGSTOP');
    try {
      await expect(runCutover(proof, { standbysMs: 200 }, pair)).rejects.toMatchObject(
        refused('FENCE_VOID', 'pg-2 did not receive'),
      );
    } finally {
      process.kill(receiver.pid, 'SIGCONT');
    }
    // The same cutover succeeds once the standby catches up. An internal transaction, such as that of
    // ANALYZE, does not count as a write.
    await two.sql('source', 'SELECT pg_current_xact_id()');
    await runCutover(proof, {}, pair);
    cutoverFence = proof;
  });
});

describe('R-MIG-2: while the target accepts writes', () => {
  it('the source is muted, and the cutover is idempotent', async () => {
    expect([await mutedPublications(two, 'source'), await mutedPublications(two, 'destination')]).toEqual([
      ['rollgate_forward'],
      [],
    ]);
    await start('back');
    await add('destination', 'back');
    for (const direction of ['back', 'forward'] as const) await waitForDrain(two, direction);
    expect([await copies('source', 'back'), await copies('destination', 'back')]).toEqual([1, 1]);
    // Changes applied by reverse replication do not count as bypassing the fence.
    expect(await runCutover(cutoverFence)).toMatchObject({ direction: 'forward', node: 'new-1' });
  });

  it('control: a row loops forever if neither cluster is muted', async () => {
    await unmuteManually(two, 'forward');
    await add('destination', 'round');
    await until('there are ten of it', async () => (await copies('destination', 'round')) >= 10);
    await two.stream.stopStream(two.pair, 'forward', two.ctx);
    await two.sql('destination', 'TRUNCATE events');
  });

  it('reports an apply error until it is resolved, although 13 has no error counters', async () => {
    await two.sql('source', "INSERT INTO notes VALUES (1, 'in the way')");
    await two.sql('source', "ALTER SYSTEM SET wal_retrieve_retry_interval = '1s'");
    await two.sql('source', 'SELECT pg_reload_conf()');
    await two.sql('destination', "INSERT INTO notes VALUES (1, 'right')");
    const view = () => two.stream.stream(two.pair, 'back', two.ctx);
    await until(
      'it is told',
      async () => (await view()).error?.includes('rollgate_back on pg-1 exited') === true,
    );
    await two.sql('source', 'DELETE FROM notes WHERE id = 1');
    await two.sql('source', "ALTER SYSTEM SET wal_retrieve_retry_interval = '50ms'");
    await two.sql('source', 'SELECT pg_reload_conf()');
    await waitForDrain(two, 'back');
    expect(await view()).not.toHaveProperty('error');
  });

  it('R-MIG-3: takes a cut on 13, which terminates an idle lock session', async () => {
    const { cut, releaseCut } = createCut({ sessions: two.sessions });
    await releaseCut(
      two.pair,
      await cut(two.pair, { name: 'one', direction: 'back', ...limits }, two.ctx),
      two.ctx,
    );
    const forgotten = await openLockSession(await locatePrimary(two.sessions, two.pair.source), 100);
    await until('the server has ended it', () => Promise.resolve(forgotten.lost() !== undefined));
  });

  it('no transaction spans the unfencing of 13, which would not publish its later writes', async () => {
    await start('forward');
    const stray = await connectBypassingFence();
    await stray.query("BEGIN; INSERT INTO rollgate_migration.fact VALUES ('not published', '1')");
    await runCutover(await fenceSender('back'));
    await stray.query("INSERT INTO events VALUES ('never sent'); COMMIT").catch(() => undefined);
    await stray.end();
    await expectSending('after the cut-back');
    expect(await copies('source', 'never sent')).toBe(await copies('destination', 'never sent'));
    await two.stream.stopStream(two.pair, 'back', two.ctx);
  });
});

describe('R-MIG-2: cutover from PostgreSQL 13 and failback to it', () => {
  it('cutover, failback and cutover under load lose and duplicate no rows', async () => {
    expect(await switchUnderLoad(two, ['forward', 'back', 'forward'])).toHaveLength(3);
  });

  it('R-MIG-5: a surviving source is never muted while writable, and keeps no publication', async () => {
    await start('forward');
    await loseNode(two.sample.destination, 'new-1');
    const muteWhileOpen: string[] = [];
    const watched: Sessions = {
      ...two.sessions,
      async withClient(cluster, node, body, options) {
        const answer = await two.sessions.withClient(cluster, node, body, options);
        if (node === 'pg-1' && (await readLogins(two, 'source')).app)
          muteWhileOpen.push(...(await mutedPublications(two, 'source')));
        return answer;
      },
    };
    expect(await mutedPublications(two, 'source')).toEqual(['rollgate_forward']);
    await openSurvivor(watched, two.pair, two.ctx);
    expect(muteWhileOpen).toEqual([]);
    expect(await two.sql('source', 'SELECT pubname FROM pg_publication')).toEqual([]);
    expect(await readLogins(two, 'source')).toMatchObject({ app: true });
  });
});
