import { Client } from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { RollgateError, type Side } from '../../../../../../core/index.js';
import { until } from '../../../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../../../adapters/hosts/local/host.js';
import { blockWriters } from '../../../../../../adapters/systems/postgres/major/cutover/clients.js';
import { cutOver } from '../../../../../../adapters/systems/postgres/major/cutover/cut-over.js';
import { fence, type FenceStep } from '../../../../../../adapters/systems/postgres/major/cutover/fence.js';
import { findHeldSnapshot } from '../../../../../../adapters/systems/postgres/major/held-snapshot.js';
import { createMigration } from '../../../../../../adapters/systems/postgres/major/migration.js';
import { serverOf } from '../../../../../../adapters/systems/postgres/server/primary.js';
import {
  createSessions,
  type Sessions,
} from '../../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../../adapters/registry/secrets.js';
import { crashAtStep } from './crash-at-step.js';
import {
  readLogins,
  mutedPublications,
  createCutoverPair,
  type CutoverPair,
  validated,
} from './cutover-pair.js';
import { lockInactive } from '../../../../../../adapters/systems/postgres/major/cutover/side-state.js';
import { transaction } from '../../../../../../adapters/systems/postgres/server/query.js';

let two: CutoverPair;
let before: Record<string, boolean>;
beforeAll(async () => {
  two = await createCutoverPair();
  await two.exported();
  before = await readLogins(two, 'source');
  await two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx);
});
afterAll(() => two.destroy());

const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };
/** A timeout that expires in a later stage of the fence must leave a slow host time for the earlier stages. */
const lateTimeout = { timeoutMs: 5000 };
const fenceSource = (more: Partial<typeof limits> = {}) =>
  two.change.fence(two.pair, 'forward', { ...limits, ...more }, two.ctx);
const unfence = () => two.change.unfence(two.pair, 'forward', two.ctx);
const open = async (side: Side) => (await two.change.open(two.pair, two.ctx))[side];
const count = async (side: Side): Promise<number> =>
  (await two.sql<{ n: number }>(side, 'SELECT count(*)::int AS n FROM events'))[0]?.n ?? -1;
const held = async (side: Side): Promise<boolean> =>
  (await findHeldSnapshot(
    serverOf(two.sessions, two.pair[side], two.pair[side].nodes[0]?.id ?? ''),
    'fence-forward',
  )) !== undefined;

/** Asserts that the source accepts writes and that no fence state remains. */
async function expectAsBefore(): Promise<void> {
  expect(await readLogins(two, 'source')).toEqual(before);
  expect(await open('source')).toEqual({ kind: 'known', value: true });
  expect(await open('destination')).toEqual({ kind: 'known', value: false });
  expect([await held('source'), await held('destination')]).toEqual([false, false]);
  expect(
    await two.sql('source', "SELECT name FROM rollgate_migration.fact WHERE name LIKE 'fence/%'"),
  ).toEqual([]);
  expect(
    await two.sql('destination', "SELECT name FROM rollgate_migration.fact WHERE name LIKE 'permit/%'"),
  ).toEqual([]);
  expect(await two.sql('source', 'SELECT slot_name FROM pg_replication_slots')).toEqual([
    { slot_name: 'rollgate_forward' },
  ]);
  expect(await mutedPublications(two, 'source')).toEqual([]);
  const app = await two.login('source', 'app');
  await app.query("INSERT INTO notes VALUES ((random() * 1e9)::int, 'as before')");
  await app.end();
}

describe('R-MIG-2: a fence blocks all writes', () => {
  beforeEach(expectAsBefore);

  it('no client is interrupted if the WAL cannot be checked in time', async () => {
    const steps: FenceStep[] = [];
    const onStep = (step: FenceStep) => Promise.resolve(void steps.push(step));
    // Substitutes for gigabytes of WAL: the decoding statement sleeps until the server cancels it.
    const query = Client.prototype.query as (...input: unknown[]) => unknown;
    const spy = vi.spyOn(Client.prototype, 'query').mockImplementation(function (
      this: Client,
      ...input: unknown[]
    ) {
      const isDecoding = typeof input[0] === 'string' && input[0].includes('pg_logical_slot_peek');
      return query.apply(this, isDecoding ? ['SELECT pg_sleep(600)'] : input);
    });
    onTestFinished(() => spy.mockRestore());
    await expect(
      fence(two.sessions, two.pair, 'forward', { maxWritePauseMs: 4000, timeoutMs: 8000, onStep }, two.ctx),
    ).rejects.toMatchObject({ code: 'FENCE_LATE' });
    expect(steps).toEqual([]);
  });

  it('blocks existing and new sessions of the owner and of a superuser who bypasses triggers', async () => {
    const root = await two.login('source', 'root');
    await root.query("SET session_replication_role = 'replica'; SET default_transaction_read_only = off");
    const owner = await two.login('source', 'owner');
    await owner.query('ALTER TABLE events DISABLE TRIGGER ALL').then(
      () => undefined,
      // The DDL guard rejects this statement.
      (error: unknown) => expect(error).toMatchObject({ code: '55000' }),
    );
    let acknowledged = 0;
    const writing = [root, owner].map(async (client) => {
      try {
        for (;;) {
          await client.query("INSERT INTO events VALUES ('x')");
          acknowledged += 1;
        }
      } catch (error) {
        return error;
      }
    });
    await until('they write', () => Promise.resolve(acknowledged > 20));
    const proof = await fenceSource();
    const errors = await Promise.all(writing);
    expect(errors).toHaveLength(2);
    for (const role of ['root', 'owner', 'app', 'Odd Name'])
      await expect(two.login('source', role)).rejects.toMatchObject({ code: '28000' });

    expect(await count('source')).toBe(acknowledged);
    expect(await count('destination')).toBe(acknowledged);
    expect(proof).toMatchObject({
      side: 'source',
      closedTo: ['Odd Name', 'app', 'owner', 'root'],
      sessionsGone: true,
      applied: true,
      cut: { name: 'fence-forward', position: proof.position },
    });
    expect(await held('source')).toBe(true);
    expect(await held('destination')).toBe(true);
    expect(await open('source')).toEqual({ kind: 'known', value: false });

    // A retry returns the same fence with new snapshots.
    const again = await fenceSource();
    expect(again).toMatchObject({ closedTo: proof.closedTo, from: proof.from });
    expect(await unfence()).toBe('pg-1');
    expect(await unfence()).toBe('pg-1');
  });

  it('the held snapshots of both clusters match despite later writes', async () => {
    const proof = await fenceSource();
    const rows = await Promise.all(
      (['source', 'destination'] as const).map(async (side) => {
        const client = new Client(two.sample[side].connection(two.pair[side].nodes[0]?.id ?? ''));
        await client.connect();
        await client.query('BEGIN ISOLATION LEVEL REPEATABLE READ');
        await client.query(`SET TRANSACTION SNAPSHOT '${proof.cut.snapshots[side].id}'`);
        await two.sql(side, "INSERT INTO events VALUES ('later on both')");
        const answer = await client.query<{ n: number }>('SELECT count(*)::int AS n FROM events');
        await client.end();
        return answer.rows[0]?.n;
      }),
    );
    expect(rows[0]).toBe(rows[1]);
    expect(rows[0]).toBe((await count('source')) - 1);
    await two.sql('destination', "DELETE FROM events WHERE word = 'later on both'");
    await two.sql('source', "DELETE FROM events WHERE word = 'later on both'");
    await unfence();
  });

  it('FENCE_LATE: waits for a long write transaction without terminating it', async () => {
    const app = await two.login('source', 'app');
    onTestFinished(() => app.end());
    await app.query("BEGIN; INSERT INTO notes VALUES (-1, 'slow')");
    await expect(fenceSource(lateTimeout)).rejects.toMatchObject({
      code: 'FENCE_LATE',
      message: expect.stringMatching(/held by app \(pid \d+\)/) as string,
    });
    await app.query('COMMIT');
  });

  it('terminates a session that is idle in a read transaction', async () => {
    const app = await two.login('source', 'app');
    await app.query('BEGIN; SELECT count(*) FROM notes');
    await fenceSource();
    await expect(app.query('SELECT 1')).rejects.toThrow();
    await unfence();
  });

  it('FENCE_LATE: fails if the subscriber is lagging', async () => {
    await stalled('orders', async () => {
      const app = await two.login('source', 'app');
      await app.query("INSERT INTO orders (writer, seq, ticket) VALUES (99, 0, nextval('tickets'))");
      await app.end();
      await expect(fenceSource({ timeoutMs: 300 })).rejects.toMatchObject({
        code: 'FENCE_LATE',
        message: expect.stringContaining('did not reach new-1') as string,
      });
    });
  });

  it.each([
    'tables-locked',
    'logins-disabled',
    'sessions-ended',
    'caught-up',
    'receiver-permitted',
  ] satisfies FenceStep[])('FENCE_LATE: rolls back after a timeout at step "%s"', async (at) => {
    const slow = async (step: FenceStep): Promise<void> => {
      if (step === at) await new Promise((resolve) => setTimeout(resolve, 350));
    };
    await expect(
      fence(
        two.sessions,
        two.pair,
        'forward',
        { maxWritePauseMs: 300, timeoutMs: 5000, onStep: slow },
        two.ctx,
      ),
    ).rejects.toMatchObject({ code: 'FENCE_LATE' });
  });

  it.each(['logins-disabled', 'caught-up'] satisfies FenceStep[])(
    'FENCE_LATE: releases everything if the server has unfenced itself after step "%s"',
    async (at) => {
      const onStep = (step: FenceStep): Promise<void> =>
        step === at
          ? until('it is open', async () => (await readLogins(two, 'source')).app === true)
          : Promise.resolve();
      await expect(
        fence(two.sessions, two.pair, 'forward', { maxWritePauseMs: 300, timeoutMs: 5000, onStep }, two.ctx),
      ).rejects.toMatchObject({ code: 'FENCE_LATE' });
    },
  );

  it('unfences the source if the subscriber stalls during fencing', async () => {
    let blocked: Promise<void> | undefined;
    let release: () => void = () => undefined;
    const onStep = async (step: FenceStep): Promise<void> => {
      if (step !== 'sessions-ended') return;
      await new Promise<void>((locked) => {
        blocked = stalled('rollgate_migration.marker_forward', () => {
          locked();
          return new Promise<void>((resolve) => {
            release = resolve;
          });
        });
      });
    };
    await expect(
      fence(two.sessions, two.pair, 'forward', { maxWritePauseMs: 500, timeoutMs: 5000, onStep }, two.ctx),
    ).rejects.toMatchObject({ code: 'FENCE_LATE' });
    release();
    await blocked;
  });

  it.each([
    'tables-locked',
    'logins-disabled',
    'sessions-ended',
    'caught-up',
    'receiver-permitted',
  ] satisfies FenceStep[])('R-SAGA-1: can be retried and undone after a crash at step "%s"', async (at) => {
    await crashAtStep(two, at, (onStep) =>
      fence(two.sessions, two.pair, 'forward', { ...limits, onStep }, two.ctx),
    );
    const proof = await fenceSource();
    expect(proof.closedTo).toEqual(['Odd Name', 'app', 'owner', 'root']);
    await unfence();
  });

  it('R-SAGA-1: starts again if the fence of a crashed attempt is lifted during the retry', async () => {
    const attempt = (onStep: (step: FenceStep) => Promise<void>) =>
      fence(two.sessions, two.pair, 'forward', { ...limits, onStep }, two.ctx);
    await crashAtStep(two, 'logins-disabled', attempt);
    let starts = 0;
    const proof = await attempt(async (step) => {
      if (step === 'tables-locked' && ++starts === 1) await unfence();
    });
    expect([starts, proof.closedTo]).toEqual([2, ['Odd Name', 'app', 'owner', 'root']]);
    await unfence();
  });

  it('R-ROUTE-2: pauses pooled clients first, and does not fence if the pause fails', async () => {
    const seen: unknown[] = [];
    const hold = async (primary: string): Promise<void> => {
      seen.push(primary);
      const app = await two.login('source', 'app');
      await app.query("INSERT INTO notes VALUES ((random() * 1e9)::int, 'nobody waits yet')");
      await app.end();
      if (seen.length === 1) throw new RollgateError('CLIENTS_NOT_HELD', 'a transaction goes on', 'End it.');
    };
    const held = () => two.change.fence(two.pair, 'forward', { ...limits, hold }, two.ctx);
    await expect(held()).rejects.toMatchObject({ code: 'CLIENTS_NOT_HELD' });
    await expectAsBefore();
    expect((await held()).closedTo).toContain('app');
    // A cluster that is already fenced has no clients to pause.
    await held();
    expect(seen).toEqual(['pg-1', 'pg-1']);
    await unfence();
  });

  it('FENCE_LATE: is not retried if contact is lost after pooled clients were paused', async () => {
    const lost = new RollgateError('SYSTEM_UNREACHABLE', 'pg-1 is unreachable', 'Retry.');
    let isLost = false;
    const sessions: Sessions = {
      ...two.sessions,
      withClient: (...args) => (isLost ? Promise.reject(lost) : two.sessions.withClient(...args)),
    };
    const hold = async (): Promise<void> => {
      isLost = true;
      await two.sql(
        'source',
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'rollgate fence%'",
      );
    };
    const fencing = fence(sessions, two.pair, 'forward', { ...limits, hold }, two.ctx);
    await expect(fencing).rejects.toMatchObject({ code: 'FENCE_LATE' });
    await unfence();
  });

  it.each(['succeeds', 'fails'])(
    'FENCE_LATE: is not retried after a server error if the reversal %s',
    async (reversal) => {
      const fail = async (): Promise<never> => (await two.sql('source', 'SELECT 1 / 0')) as never;
      let isFailing = false;
      const sessions: Sessions = {
        ...two.sessions,
        withClient: (cluster, node, body, options) =>
          two.sessions.withClient(cluster, node, (client) => (isFailing ? fail() : body(client)), options),
      };
      const onStep = async (step: FenceStep): Promise<void> => {
        if (step !== 'sessions-ended') return;
        isFailing = reversal === 'fails';
        await fail();
      };
      const fencing = fence(sessions, two.pair, 'forward', { ...limits, onStep }, two.ctx);
      await expect.soft(fencing).rejects.toMatchObject({ code: 'FENCE_LATE' });
      await unfence();
    },
  );

  it("spares Patroni's sessions, and replication and rewind roles that cannot write", async () => {
    await two.sql(
      'source',
      `CREATE ROLE rewind LOGIN; CREATE ROLE changes LOGIN REPLICATION; SET rollgate.migration = 'on';
       GRANT UPDATE (text) ON notes TO changes;
       GRANT EXECUTE ON FUNCTION pg_read_binary_file(text, bigint, bigint, boolean) TO rewind`,
    );
    const { source } = two.pair;
    const pair = { ...two.pair, source: { ...source, settings: { ...source.settings, manager: 'patroni' } } };
    const patroni = new Client({
      ...two.sample.source.connection('pg-1'),
      application_name: 'Patroni heartbeat',
    });
    await patroni.connect();
    const proof = await two.change.fence(pair, 'forward', limits, two.ctx);
    expect(proof.closedTo).toEqual(['Odd Name', 'app', 'changes', 'owner', 'root']);
    expect(await two.change.open(pair, two.ctx)).toMatchObject({ source: { value: false } });
    expect((await patroni.query('SELECT 1')).rowCount).toBe(1);
    await patroni.end();
    await unfence();
    await two.sql(
      'source',
      "SET rollgate.migration = 'on'; DROP OWNED BY rewind, changes; DROP ROLE rewind, changes",
    );
  });

  it('FENCE_LATE: fails if a Patroni standby, which could be promoted, misses the fence', async () => {
    const { source } = two.pair;
    const [first] = source.nodes;
    if (!first) throw new Error('no node');
    const away = { ...first, id: 'away', address: '127.0.0.1:1' };
    const managed = { ...source, settings: { ...source.settings, manager: 'patroni' }, nodes: [first, away] };
    const closing = two.change.fence(
      { ...two.pair, source: managed },
      'forward',
      { ...limits, ...lateTimeout },
      two.ctx,
    );
    await expect(closing).rejects.toMatchObject({
      code: 'FENCE_LATE',
      message: expect.stringContaining('away did not receive') as string,
    });
    await expectAsBefore();
  });

  it.each(['opens its sessions', 'locks'])(
    'R-SAGA-1: a worker that is frozen before it %s and then superseded fences nothing',
    async (before) => {
      const host = createLocalHost();
      const effectOf = (token: number) => {
        const ctx = { ...two.ctx, token };
        return {
          ctx,
          sessions: createSessions(createSecretResolver(), { effect: () => ctx, host }),
        };
      };
      const began = Date.now();
      const [older, newer] = [effectOf(began), effectOf(began + 1)];
      let late: Promise<unknown> = Promise.resolve();
      let thaw: () => void = () => undefined;
      const thawed = new Promise<void>((resolve) => (thaw = resolve));
      await new Promise<void>((frozen, reject) => {
        const freeze = (): Promise<void> => {
          frozen();
          return thawed;
        };
        const sessions: Sessions = {
          ...older.sessions,
          open: async (...args) => {
            if (before !== 'locks') await freeze();
            return older.sessions.open(...args);
          },
        };
        late = fence(sessions, two.pair, 'forward', { ...limits, hold: freeze }, older.ctx);
        late.catch(reject);
      });
      await createMigration(newer.sessions).unfence(two.pair, 'forward', newer.ctx);
      thaw();
      await expect(late).rejects.toThrow();
    },
  );

  it('FENCE_LATE: takes no locks after the deadline, even if they are available', async () => {
    const client = await two.login('source', 'owner');
    const over = { pauseMs: 300, deadline: Date.now() - 1 };
    await expect(blockWriters([{ locker: client, tables: ['notes'] }], over, two.ctx)).rejects.toMatchObject({
      code: 'FENCE_LATE',
    });
    await client.end();
  });

  it('R-SAGA-1: undoes a fence that a crash left incomplete', async () => {
    await crashAtStep(two, 'logins-disabled', (onStep) =>
      fence(two.sessions, two.pair, 'forward', { ...limits, onStep }, two.ctx),
    );
    expect(await open('source')).toEqual({ kind: 'known', value: false });
    await unfence();
  });
});

/** Locks a table on the target while `body` runs, which stalls replication into it. */
async function stalled(table: string, body: () => Promise<void>): Promise<void> {
  const client = new Client({
    ...two.sample.destination.connection('new-1'),
    application_name: 'rollgate test',
  });
  await client.connect();
  try {
    await client.query(`BEGIN; LOCK TABLE ${table} IN EXCLUSIVE MODE`);
    await body();
  } finally {
    await client.end();
  }
}

describe('R-SAFE-4: cutover with an invalid fence', () => {
  beforeEach(expectAsBefore);
  const passed = validated('forward');
  const tryCutover = (proof: Awaited<ReturnType<typeof fenceSource>>) =>
    two.change.cutOver(two.pair, 'forward', proof, passed, two.ctx);

  it('FENCE_VOID: the fence was lifted or replaced', async () => {
    const proof = await fenceSource();
    await unfence();
    await expect(tryCutover(proof)).rejects.toMatchObject({ code: 'FENCE_VOID' });
    await fenceSource();
    await expect(tryCutover(proof)).rejects.toMatchObject({ code: 'FENCE_VOID' });
    await unfence();
  });

  it('FENCE_VOID: a role was allowed to log in again', async () => {
    const proof = await fenceSource();
    await two.sql('source', 'ALTER ROLE app LOGIN');
    await expect(tryCutover(proof)).rejects.toMatchObject({
      code: 'FENCE_VOID',
      message: expect.stringMatching(/log in .*\(app\b/) as string,
    });
    // The database fence still stops that role, until it is lifted too.
    expect(await open('source')).toEqual({ kind: 'known', value: false });
    await two.sql('source', 'ALTER DATABASE postgres RESET local_preload_libraries');
    expect(await open('source')).toMatchObject({ kind: 'unknown' });
    await unfence();
  });

  it("FENCE_VOID: rollgate's role bypassed the fence (empty transactions do not count)", async () => {
    const first = await fenceSource();
    await two.sql('source', 'SELECT pg_current_xact_id()');
    await two.sql('source', "INSERT INTO events VALUES ('past the fence')");
    await expect(tryCutover(first)).rejects.toMatchObject({
      code: 'FENCE_VOID',
      message: expect.stringContaining('1 change bypassed') as string,
    });
    await unfence();
  });

  it('FENCE_VOID: the bypass check times out on WAL retained by an idle transaction', async () => {
    const idle = await two.login('source', 'app');
    await idle.query('BEGIN; SELECT FROM orders FOR UPDATE; SELECT pg_current_xact_id()');
    await two.sql(
      'source',
      "SELECT count(pg_logical_emit_message(false, 'filler', repeat('x', 1000000))) FROM generate_series(1, 50)",
    );
    const proof = await fenceSource();
    await two.sql('source', 'SELECT pg_current_xact_id()');
    await expect(
      cutOver(two.sessions, two.pair, 'forward', proof, passed, two.ctx, { decodeMs: 1 }),
    ).rejects.toMatchObject({
      code: 'FENCE_VOID',
      message: expect.stringContaining('within 1 ms') as string,
    });
    await unfence();
  });

  it('FENCE_VOID: a session that bypasses the fence has an open write', async () => {
    const proof = await fenceSource();
    const there = new Client({ ...two.sample.source.connection('pg-1'), application_name: 'psql' });
    await there.connect();
    await there.query("BEGIN; INSERT INTO events VALUES ('open')");
    await expect(tryCutover(proof)).rejects.toMatchObject({
      code: 'FENCE_VOID',
      message: expect.stringContaining('psql') as string,
    });
    await there.end();
    await unfence();
  });

  it('FENCE_VOID: copying data to the target and permitting its activation exclude each other', async () => {
    const onTarget = (body: () => Promise<void>) =>
      two.sessions.withClient(two.pair.destination, 'new-1', (client) =>
        transaction(client, () => lockInactive(client, 'destination').then(body)),
      );
    const permit = `SET lock_timeout = 20; INSERT INTO rollgate_migration.fact VALUES ('permit/destination', '1') ON CONFLICT DO NOTHING`;
    await onTarget(() => expect(two.sql('destination', permit)).rejects.toMatchObject({ code: '55P03' }));
    await fenceSource();
    await expect(onTarget(() => Promise.resolve())).rejects.toMatchObject({ code: 'FENCE_VOID' });
    await unfence();
  });

  it('SYSTEM_REFUSED: the target stays fenced if a sequence is missing', async () => {
    await two.sql('destination', 'ALTER SEQUENCE "Never Used" RENAME TO gone');
    await expect(fenceSource()).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
      message: expect.stringContaining('"Never Used"') as string,
    });
    expect(await open('destination')).toEqual({ kind: 'known', value: false });
    await two.sql('destination', 'ALTER SEQUENCE gone RENAME TO "Never Used"');
    await unfence();
  });

  it('R-SAGA-1: a crashed cutover fails with FENCE_VOID if retried after unfencing', async () => {
    const proof = await fenceSource();
    await crashAtStep(two, 'verified', (onStep) =>
      cutOver(two.sessions, two.pair, 'forward', proof, passed, two.ctx, { onStep }),
    );
    await unfence();
    await expect(tryCutover(proof)).rejects.toMatchObject({ code: 'FENCE_VOID' });
  });
});

describe('R-MIG-2: the two clusters never accept writes at the same time', () => {
  beforeEach(expectAsBefore);

  it('FENCE_VOID: a cutover in progress fails if the source is unfenced', async () => {
    const proof = await fenceSource();
    await expect(
      cutOver(two.sessions, two.pair, 'forward', proof, validated('forward'), two.ctx, {
        onStep: async (step) => {
          if (step === 'verified') await unfence();
        },
      }),
    ).rejects.toMatchObject({
      code: 'FENCE_VOID',
      message: expect.stringContaining('no longer authorized') as string,
    });
    await expectAsBefore();
  });
});

describe('R-MIG-4: a cutover migrates sequences and unfences the target once', () => {
  it('sequences continue after the last value, with headroom if their range allows', async () => {
    await two.sql('source', "SELECT setval('tickets', 100); SELECT nextval('tickets')");
    await two.sql('source', "SELECT setval('downwards', 40); SELECT setval('nearly_out', 9)");
    const proof = await fenceSource();
    // An internal transaction, such as that of ANALYZE, does not count as a write.
    await two.sql('source', 'SELECT pg_current_xact_id()');
    await crashAtStep(two, 'verified', (onStep) =>
      cutOver(two.sessions, two.pair, 'forward', proof, validated('forward'), two.ctx, { onStep }),
    );
    expect(await two.change.confirmCutover?.(two.pair, 'forward', two.ctx)).toBeUndefined();
    await crashAtStep(two, 'opened', (onStep) =>
      cutOver(two.sessions, two.pair, 'forward', proof, validated('forward'), two.ctx, { onStep }),
    );
    const opening = await two.change.cutOver(two.pair, 'forward', proof, validated('forward'), two.ctx);
    expect(opening).toMatchObject({ direction: 'forward', sequences: 5 });
    expect(await two.change.confirmCutover?.(two.pair, 'forward', two.ctx)).toEqual({
      fence: proof,
      result: opening,
    });
    expect(opening.writeGapMs).toBe(Date.parse(opening.at) - Date.parse(proof.from));
    expect(await two.change.cutOver(two.pair, 'forward', proof, validated('forward'), two.ctx)).toEqual(
      opening,
    );
    const next = async (sequence: string): Promise<string | undefined> =>
      (await two.sql<{ v: string }>('destination', `SELECT nextval('${sequence}')::text AS v`))[0]?.v;
    expect(await next('tickets')).toBe(String(105 + 5 * 32 + 5));
    expect(await next('downwards')).toBe(String(40 - 32 - 1));
    expect(await next('nearly_out')).toBe('10');
    expect(await next('"Never Used"')).toBe('7');
    expect(await readLogins(two, 'destination')).toEqual(before);
  });

  it('PRIMARY_MOVED: the source cannot be fenced or unfenced after the cutover', async () => {
    await expect(unfence()).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    await expect(fenceSource()).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    expect(await open('source')).toEqual({ kind: 'known', value: false });
    await expect(two.login('source', 'app')).rejects.toMatchObject({ code: '28000' });
  });
});
