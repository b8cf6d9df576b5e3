import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Direction, type Pair, type Side, type SideFence } from '../../../../../../core/index.js';
import { loseNode, until } from '../../../../../../lab/postgres/sample-cluster.js';
import { cutOver } from '../../../../../../systems/postgres/major/cutover/cut-over.js';
import { fence } from '../../../../../../systems/postgres/major/cutover/fence.js';
import { openSurvivor } from '../../../../../../systems/postgres/major/cutover/open-survivor.js';
import { createCut } from '../../../../../../systems/postgres/major/validation/cut.js';
import { openLockSession } from '../../../../../../systems/postgres/major/validation/locked-moment.js';
import { fenceBypass } from '../../../../../../systems/postgres/server/objects.js';
import { primaryOf } from '../../../../../../systems/postgres/server/primary.js';
import type { Sessions } from '../../../../../../systems/postgres/server/sessions.js';
import { brokenOff } from './broken-off.js';
import { logIns, muteOn, twoSides, type TwoSides, unmuteByHand, validated } from './two-sides.js';
import { drained, switchUnderLoad } from './under-load.js';

/* On 13, where nothing but the muting keeps rows from coming back. Each test goes on where the one before has ended. */

let two: TwoSides;
/** By which the destination was opened. */
let opener: SideFence;
beforeAll(async () => {
  two = await twoSides({ version: '13.23', nodes: 2 });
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
const close = (direction: Direction = 'forward') => two.change.fence(two.pair, direction, limits, two.ctx);
const unfence = () => two.change.unfence(two.pair, 'forward', two.ctx);
const add = (side: Side, word: string) => two.sql(side, 'INSERT INTO events VALUES ($1)', [word]);
const copies = async (side: Side, word: string): Promise<number> =>
  (await two.sql(side, 'SELECT FROM events WHERE word = $1', [word])).length;

type Options = NonNullable<Parameters<typeof cutOver>[6]>;
const open = (proof: SideFence, options: Options = {}, pair: Pair = two.pair) => {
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

/** A session that no fence ends: as that of a background worker. */
async function pastTheFence(): Promise<Client> {
  const client = new Client({
    ...two.sample.source.connection('pg-1'),
    application_name: 'rollgate test',
    options: fenceBypass,
  });
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

/** The source takes writes, and they arrive. */
async function expectSending(word: string): Promise<void> {
  expect(await two.change.open(two.pair, two.ctx)).toMatchObject({
    source: { value: true },
    destination: { value: false },
  });
  await add('source', word);
  await drained(two, 'forward');
  expect(await copies('destination', word)).toBe(1);
}

/** What the refusal of a fence tells an operator to do. */
async function mend(word: string): Promise<void> {
  await expect(close()).rejects.toMatchObject(refused('GATE_HELD', '1 change bypassed the fence on pg-1'));
  expect(await copies('destination', word)).toBe(0);
  await add('destination', word);
  await two.sql('source', "DELETE FROM rollgate_migration.fact WHERE name = 'unsent/forward'");
}

describe('R-MIG-2: while both sides subscribe to each other', () => {
  it('the one that receives is mute, and sends nothing back', async () => {
    expect([await muteOn(two, 'source'), await muteOn(two, 'destination')]).toEqual([[], ['rollgate_back']]);
    await expectSending('there');
    await drained(two, 'back');
    expect(await copies('source', 'there')).toBe(1);
  });

  it('tables are named: markers go each their own way, also from a side that is mute', async () => {
    const mark = (side: Side, table: string) =>
      two.sql(side, `INSERT INTO rollgate_migration.${table} (name) VALUES ('one')`);
    await mark('source', 'marker_forward');
    await mark('destination', 'marker_back');
    // One that came back would stop its stream, by the key.
    for (const direction of ['forward', 'back', 'forward'] as const) await drained(two, direction);
    const both = `SELECT name FROM rollgate_migration.marker_forward UNION ALL SELECT name FROM rollgate_migration.marker_back`;
    for (const side of ['source', 'destination'] as const) expect(await two.sql(side, both)).toHaveLength(2);
  });

  it('no subscription says origin = none, which 13 does not honour', async () => {
    expect(await two.sql('destination', 'SELECT suborigin FROM pg_subscription')).toEqual([
      { suborigin: 'any' },
    ]);
  });

  it('GATE_HELD: a side that takes writes and was muted by somebody does not count as sending', async () => {
    await two.sql(
      'source',
      "SET rollgate.migration = 'on'; ALTER PUBLICATION rollgate_forward SET (publish = '')",
    );
    expect(await two.stream.stream(two.pair, 'forward', two.ctx)).toMatchObject({
      flowing: { value: false },
      error: expect.stringContaining('was altered') as string,
    });
    await expect(close()).rejects.toMatchObject(refused('GATE_HELD', 'was altered'));
    await unmuteByHand(two, 'forward');
  });
});

describe('R-SAFE-4: a cutover that is given up leaves the source sending', () => {
  it('FENCE_VOID: the commit that opens does not see the marker', async () => {
    const lost = () => two.sql('destination', 'DELETE FROM rollgate_migration.marker_forward');
    await expect(open(await close(), at('verified', lost))).rejects.toMatchObject(
      refused('FENCE_VOID', 'missing the last write'),
    );
    expect([await muteOn(two, 'source'), await muteOn(two, 'destination')]).toEqual([
      ['rollgate_forward'],
      ['rollgate_back'],
    ]);
    await unfence();
    await expectSending('after a lost marker');
  });

  it('FENCE_VOID: a write before the muting is found, also when it has been confirmed, and is sent', async () => {
    const proof = await close();
    await add('source', 'before the muting');
    await drained(two, 'forward');
    await expect(open(proof)).rejects.toMatchObject(refused('FENCE_VOID', '1 change bypassed'));
    expect(await muteOn(two, 'source')).toEqual([]);
    await unfence();
    expect(await copies('destination', 'before the muting')).toBe(1);
  });

  it('FENCE_VOID, GATE_HELD: a write that the muting hides is found, and no fence is made until it is mended', async () => {
    const hidden = async () => {
      await add('source', 'hidden');
      await drained(two, 'forward');
    };
    await expect(open(await close(), at('muted', hidden))).rejects.toMatchObject(
      refused('FENCE_VOID', '1 change bypassed'),
    );
    await unfence();
    await mend('hidden');
    await expectSending('after a hidden write');
  });

  it('R-SAGA-1: so is one that comes while no worker is there, by a cutover and by a fence that are made again', async () => {
    const proof = await close();
    await brokenOff(two, 'verified', (onStep) => open(proof, { onStep }));
    await two.sql('source', "SET synchronous_commit = off; INSERT INTO events VALUES ('unwatched')");
    await expect(open(proof)).rejects.toMatchObject(refused('FENCE_VOID', '1 change bypassed'));
    await mend('unwatched');
    await expectSending('after an unwatched write');
  });

  it('FENCE_VOID: a transaction that is open across the muting; it is ended before the side sends again', async () => {
    const stray = await pastTheFence();
    const begin = () => stray.query("BEGIN; INSERT INTO events VALUES ('across')");
    await expect(open(await close(), at('closed', begin))).rejects.toMatchObject(
      refused('FENCE_VOID', 'transactions: rollgate test'),
    );
    await stray.query("INSERT INTO events VALUES ('across')");
    await unfence();
    await expect(stray.query('COMMIT')).rejects.toThrow();
    expect(await copies('source', 'across')).toBe(0);
    await expectSending('after an open transaction');
  });

  it('FENCE_VOID: a transaction that is older than the fence and writes past it', async () => {
    const stray = await pastTheFence();
    await stray.query('BEGIN; SELECT pg_current_xact_id()');
    const proof = await close();
    await stray.query("INSERT INTO events VALUES ('older'); COMMIT");
    await stray.end();
    await expect(open(proof)).rejects.toMatchObject(refused('FENCE_VOID', '1 change bypassed'));
    await unfence();
  });

  it('FENCE_VOID: a cutover that comes to mute when the fence has been undone mutes nothing', async () => {
    await expect(open(await close(), at('closed', unfence))).rejects.toMatchObject(
      refused('FENCE_VOID', 'lifted or replaced'),
    );
    await expectSending('after a late muting');
  });

  it('R-SAGA-1: a mute side that is closed anew, and then opens by itself, sends', async () => {
    const proof = await close();
    await brokenOff(two, 'verified', (onStep) => open(proof, { onStep }));
    const onStep = async (step: string): Promise<void> => {
      if (step !== 'closed') return;
      await until('it is open', async () => (await logIns(two, 'source')).app === true);
      await expectSending('opened by itself');
    };
    await expect(
      fence(two.sessions, two.pair, 'forward', { maxWritePauseMs: 1000, timeoutMs: 5000, onStep }, two.ctx),
    ).rejects.toMatchObject({ code: 'FENCE_LATE' });
    expect(await copies('destination', 'opened by itself')).toBe(1);
  });

  it('FENCE_VOID: under Patroni a standby that lacks the muting could lead later, and would send rows back', async () => {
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
      await expect(open(proof, { standbysMs: 200 }, pair)).rejects.toMatchObject(
        refused('FENCE_VOID', 'pg-2 did not receive'),
      );
    } finally {
      process.kill(receiver.pid, 'SIGCONT');
    }
    // Once it has, the same cutover goes on; a transaction of the server's own, such as that of ANALYZE, is no write.
    await two.sql('source', 'SELECT pg_current_xact_id()');
    await open(proof, {}, pair);
    opener = proof;
  });
});

describe('R-MIG-2: while the destination takes the writes', () => {
  it('the source is mute, and a cutover that is called again finds it done', async () => {
    expect([await muteOn(two, 'source'), await muteOn(two, 'destination')]).toEqual([
      ['rollgate_forward'],
      [],
    ]);
    await start('back');
    await add('destination', 'back');
    for (const direction of ['back', 'forward'] as const) await drained(two, direction);
    expect([await copies('source', 'back'), await copies('destination', 'back')]).toEqual([1, 1]);
    // What the source has applied since is no write past its fence.
    expect(await open(opener)).toMatchObject({ direction: 'forward', node: 'new-1' });
  });

  it('control: with neither side mute one row goes round for ever', async () => {
    await unmuteByHand(two, 'forward');
    await add('destination', 'round');
    await until('there are ten of it', async () => (await copies('destination', 'round')) >= 10);
    await two.stream.stopStream(two.pair, 'forward', two.ctx);
    await two.sql('destination', 'TRUNCATE events');
  });

  it('what 13 cannot apply is reported, though it counts no errors, until it is out of the way', async () => {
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
    await drained(two, 'back');
    expect(await view()).not.toHaveProperty('error');
  });

  it('R-MIG-3: 13 stands at a cut, and lets go of the lock for it when we fall silent', async () => {
    const { cut, releaseCut } = createCut({ sessions: two.sessions });
    await releaseCut(
      two.pair,
      await cut(two.pair, { name: 'one', direction: 'back', ...limits }, two.ctx),
      two.ctx,
    );
    const forgotten = await openLockSession(await primaryOf(two.sessions, two.pair.source), 100);
    await until('the server has ended it', () => Promise.resolve(forgotten.lost() !== undefined));
  });

  it('no transaction is open across the opening of 13, which would not send what it writes afterwards', async () => {
    await start('forward');
    const stray = await pastTheFence();
    await stray.query("BEGIN; INSERT INTO rollgate_migration.fact VALUES ('not published', '1')");
    await open(await close('back'));
    await stray.query("INSERT INTO events VALUES ('never sent'); COMMIT").catch(() => undefined);
    await stray.end();
    await expectSending('after the cut-back');
    expect(await copies('source', 'never sent')).toBe(await copies('destination', 'never sent'));
    await two.stream.stopStream(two.pair, 'back', two.ctx);
  });
});

describe('R-MIG-2: from 13 and back to it', () => {
  it('cutover, cut-back and cutover under load: nothing lost, nothing twice, both sides equal', async () => {
    expect(await switchUnderLoad(two, ['forward', 'back', 'forward'])).toHaveLength(3);
  });

  it('R-MIG-5: a source that goes on alone is not mute from the moment it is open, and keeps no publication', async () => {
    await start('forward');
    await loseNode(two.sample.destination, 'new-1');
    const muteWhileOpen: string[] = [];
    const watched: Sessions = {
      ...two.sessions,
      async on(cluster, node, body, options) {
        const answer = await two.sessions.on(cluster, node, body, options);
        if (node === 'pg-1' && (await logIns(two, 'source')).app)
          muteWhileOpen.push(...(await muteOn(two, 'source')));
        return answer;
      },
    };
    expect(await muteOn(two, 'source')).toEqual(['rollgate_forward']);
    await openSurvivor(watched, two.pair, two.ctx);
    expect(muteWhileOpen).toEqual([]);
    expect(await two.sql('source', 'SELECT pubname FROM pg_publication')).toEqual([]);
    expect(await logIns(two, 'source')).toMatchObject({ app: true });
  });
});
