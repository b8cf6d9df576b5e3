import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { MigrationFacet, Side } from '../../../../../../core/index.js';
import { until } from '../../../../../../lab/postgres/sample-cluster.js';
import { prepareRelease } from '../../../../../../lab/released.js';
import type { createBookkeeping } from '../../../../../../adapters/systems/postgres/major/bookkeeping.js';
import { unfenceDatabase } from '../../../../../../adapters/systems/postgres/major/cutover/database-fence.js';
import { createMigration } from '../../../../../../adapters/systems/postgres/major/migration.js';
import type { createSessions } from '../../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../../adapters/registry/secrets.js';
import { mutedPublications, createCutoverPair, type CutoverPair, validated } from './cutover-pair.js';
import { waitForDrain, switchUnderLoad } from './under-load.js';

let two: CutoverPair;
let released: MigrationFacet;
let releasedBookkeeping: { makeBookkeeping: typeof createBookkeeping };
let releasedSessions: ReturnType<typeof createSessions>;
let current: MigrationFacet;
beforeAll(async () => {
  const directory = await prepareRelease('4537821', (line) => console.error(line));
  const importReleased = (path: string): Promise<unknown> =>
    import(join(directory, 'dist/systems/postgres', path));
  const migration = (await importReleased('migration/migration.js')) as {
    createMigration: typeof createMigration;
  };
  const server = (await importReleased('sessions.js')) as { createSessions: typeof createSessions };
  releasedSessions = server.createSessions(createSecretResolver());
  released = migration.createMigration(releasedSessions);
  releasedBookkeeping = (await importReleased('migration/bookkeeping.js')) as typeof releasedBookkeeping;
  two = await createCutoverPair();
  current = createMigration(two.sessions);
});
afterAll(() => two.destroy());

const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };
const asynchronous = { synchronous: false };
const publications = async (side: Side): Promise<string[]> =>
  (await two.sql<{ name: string }>(side, 'SELECT pubname AS name FROM pg_publication')).map((p) => p.name);

describe('R-KEEP-2: a migration started by release 4537821 keeps origin filtering instead of muting', () => {
  it('resumes after a worker crash that left bookkeeping only on the source', async () => {
    const { pair, ctx } = two;
    // This is the first step of that release's `prepare`.
    await releasedBookkeeping.makeBookkeeping(releasedSessions, pair.source);
    await two.exported();
    // The release does not fence the destination's database, and cannot connect to a fenced one.
    await two.sessions.withClient(pair.destination, 'new-1', unfenceDatabase);
    await released.startStream(pair, 'forward', asynchronous, ctx);
    await current.startStream(pair, 'forward', asynchronous, ctx);
    expect(await publications('source')).toEqual(['rollgate_forward']);
    await current.releaseCut(
      pair,
      await current.cut(pair, { name: 'one', direction: 'forward', ...limits }, ctx),
      ctx,
    );
  });

  it("FENCE_VOID: detects a write that bypassed the old release's fence", async () => {
    const { pair, ctx } = two;
    await released.startStream(pair, 'back', asynchronous, ctx);
    const proof = await released.fence(pair, 'forward', limits, ctx);
    // The write is detectable only until the subscriber acknowledges it.
    await two.sql(
      'destination',
      "SET rollgate.migration = 'on'; ALTER SUBSCRIPTION rollgate_forward DISABLE",
    );
    await until(
      'nobody reads the slot',
      async () => (await two.sql('source', 'SELECT FROM pg_replication_slots WHERE active')).length === 0,
    );
    await two.sql('source', "INSERT INTO events VALUES ('past the fence')");
    await expect(current.cutOver(pair, 'forward', proof, validated('forward'), ctx)).rejects.toMatchObject({
      code: 'FENCE_VOID',
      message: expect.stringContaining('1 change bypassed') as string,
    });
    await current.unfence(pair, 'forward', ctx);
    await current.startStream(pair, 'forward', asynchronous, ctx);
  });

  it("cuts over using the old release's fence", async () => {
    const { pair, ctx } = two;
    const proof = await released.fence(pair, 'forward', limits, ctx);
    await current.cutOver(pair, 'forward', proof, validated('forward'), ctx);
    expect([await mutedPublications(two, 'source'), await mutedPublications(two, 'destination')]).toEqual([
      [],
      [],
    ]);
    await two.sql('destination', "INSERT INTO events VALUES ('back')");
    for (const direction of ['back', 'forward'] as const) await waitForDrain(two, direction);
    for (const side of ['source', 'destination'] as const) {
      expect(await two.sql(side, 'SELECT word FROM events ORDER BY 1')).toEqual([
        { word: 'back' },
        { word: 'past the fence' },
      ]);
    }
    await current.stopStream(pair, 'forward', ctx);
  });

  it('fails back and cuts over under load, then accepts the migration', async () => {
    const { pair, ctx } = two;
    await switchUnderLoad(two, ['back', 'forward']);
    expect(await publications('destination')).toEqual(['rollgate_back']);
    // That release has no slot for the audit of the fence, so the workflow compares both clusters first.
    await expect(current.accept(pair, {}, ctx)).rejects.toMatchObject({ code: 'FENCE_UNVERIFIED' });
    const cut = await current.cut(pair, { name: 'before-accept', direction: 'back', ...limits }, ctx);
    await current.releaseCut(pair, cut, ctx);
    await current.accept(pair, { compared: true }, ctx);
    expect([await publications('source'), await publications('destination')]).toEqual([[], []]);
  });
});
