import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type ClusterSpec, type EffectContext, nodeSpec } from '../../../../core/index.js';
import { createShelfCluster, type ShelfCluster } from '../../../../lab/shelf/cluster.js';
import { createHosts } from '../../../../adapters/registry/hosts.js';
import { createDescriptions } from '../../../../adapters/systems/program/describe.js';
import { createStorage } from '../../../../adapters/systems/program/storage/facet.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { adapterWith } from '../../../support/adapter-with.js';
import { alterJournal } from '../../../support/shelf-journal.js';

const deps = { host: createHosts(), secrets: createSecretResolver() };
// Bypass the description cache, because each test puts a different adapter at the same path.
const storage = createStorage(deps, (...asked) => createDescriptions(deps)(...asked));
const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
const of = { node: 'n1', to: { engine: 'journal' } };
let shelf: ShelfCluster;
let cluster: ClusterSpec;

beforeAll(async () => {
  shelf = await createShelfCluster({ nodes: 1 });
  cluster = shelf.cluster;
  await shelf.admin('n1', 'put', 'color', 'green');
});
afterEach(() => storage.drop(cluster, of, 'new', ctx));
afterAll(() => shelf.destroy());

const edited = (verb: string, sed: string) =>
  adapterWith(shelf, `if [ "$verb" = ${verb} ]; then honest "$@" | sed '${sed}'; exit; fi`);
const saying = (words: string) => expect.stringContaining(words) as string;
const refusal = (words: string) => ({ code: 'SYSTEM_REFUSED', message: saying(words) });

async function make(by = cluster) {
  const at = await storage.export(by, of, ctx);
  await shelf.admin('n1', 'put', 'later', 'x');
  await storage.make(by, of, at, ctx);
  return at;
}

describe('R-MIG-6: planning a storage change with a custom adapter', () => {
  it('accepts a complete adapter and reports whether the node must be stopped', async () => {
    expect(await storage.inspect(cluster, [of], ctx)).toMatchObject({ obstacles: [], stopsNode: true });
    const running = await edited('describe', 's/"stopped"/"running"/');
    expect(await storage.inspect(running, [of], ctx)).toMatchObject({ obstacles: [], stopsNode: false });
  });

  it.each(['storages', 'wire', 'export', 'import', 'digest', 'feed', 'cutover', 'drop'])(
    'rejects an adapter without %s',
    async (verb) => {
      const lacking = await edited('describe', `/"storage":/!s/, "${verb}"//`);
      const message = expect.stringMatching(`^[^"]*"${verb}"[^"]*$`) as string;
      expect((await storage.inspect(lacking, [of], ctx)).obstacles).toMatchObject([
        { code: 'STORAGE_UNSUPPORTED', message },
      ]);
    },
  );

  it.each([
    ['names no engines', 'describe', '/"storage":/d', '"storage" field'],
    ['reports a third engine', 'storages', 's/}}/,"tape":"fed"}}/', 'tape (fed)'],
    ['reports two active engines', 'storages', 's/}}/,"journal":"serving"}}/', 'at most one'],
    ['reports no wire format', 'wire', 'd', '"wire" for n1'],
  ])('rejects an adapter that %s', async (_, verb, sed, words) => {
    const { obstacles } = await storage.inspect(await edited(verb, sed), [of], ctx);
    expect(obstacles).toMatchObject([{ message: saying(words) }]);
  });

  it.each([{}, { engine: 'tape' }, { ...of.to, directory: '/disk' }, { ...of.to, checksums: true }])(
    'rejects the target storage %j',
    async (to) => {
      const { obstacles } = await storage.inspect(cluster, [{ ...of, to }], ctx);
      expect(obstacles).toMatchObject([{ code: 'STORAGE_UNSUPPORTED', remedy: saying('bolt, journal') }]);
    },
  );
});

describe('R-MIG-6: changing storage engines with a custom adapter', () => {
  it('both comparisons detect a value altered on disk', async () => {
    const at = await make();
    expect(await storage.compare(cluster, of, at, ctx)).toMatchObject({ verdict: 'pass', position: at });
    expect(await storage.compare(cluster, of, undefined, ctx)).toMatchObject({ verdict: 'unknown' });
    await alterJournal(shelf, 'n1', 'green', 'brown');
    expect(await storage.compare(cluster, of, at, ctx)).toMatchObject({ verdict: 'hold', position: at });
    await storage.feed(cluster, of, ctx);
    expect(await storage.compare(cluster, of, undefined, ctx)).toMatchObject({ verdict: 'hold' });
  });

  it.each(['bolt', 'journal'])(
    'a comparison is inconclusive if the %s digest is for another entry',
    async (engine) => {
      const at = await make();
      await storage.feed(cluster, of, ctx);
      const stale = await adapterWith(
        shelf,
        `[ "$verb $ROLLGATE_ENGINE" != 'digest ${engine}' ] || export ROLLGATE_AT=2`,
      );
      const wanted = { verdict: 'unknown', observed: saying(`${engine} is for entry 2,`) };
      for (const asked of [at, undefined])
        expect(await storage.compare(stale, of, asked, ctx)).toMatchObject(wanted);
    },
  );

  it.each(['export', 'import', 'feed', 'drop'])('detects that "%s" had no effect', async (verb) => {
    const answer = verb === 'export' ? '{"at":1}' : '{}';
    const idle = await adapterWith(shelf, `if [ "$verb" = ${verb} ]; then echo '${answer}'; exit; fi`);
    const steps = async () => {
      await make(idle);
      await storage.feed(idle, of, ctx);
      await storage.drop(idle, of, 'new', ctx);
    };
    await expect(steps()).rejects.toMatchObject(refusal(`after "${verb}"`));
  });

  it('cuts over only a stopped node with dual writes, and rolls back from corrupt storage', async () => {
    const data = join(shelf.directory, 'n1/data');
    await make();
    await expect(storage.cutOver(cluster, of, 'new', ctx)).rejects.toMatchObject(refusal('journal (made)'));
    await storage.feed(cluster, of, ctx);
    await expect(storage.cutOver(cluster, of, 'new', ctx)).rejects.toMatchObject(refusal('must be stopped'));
    await expect(storage.drop(cluster, of, 'old', ctx)).rejects.toMatchObject(
      refusal('bolt can be deleted only'),
    );
    await shelf.node('n1', 'stop');
    await storage.cutOver(cluster, of, 'new', ctx);
    expect(await storage.look(cluster, of, ctx)).toEqual({ serves: 'new', name: 'journal', hasOther: true });
    const halfRemoved = await edited('storages', 's/"bolt":"[a-z]*"/"bolt":"partial"/');
    expect(await storage.look(halfRemoved, of, ctx)).toMatchObject({ serves: 'new', isOldPartial: true });
    await shelf.node('n1', 'start');
    await shelf.admin('n1', 'put', 'on', 'journal');
    await shelf.signal('n1', 'SIGKILL');
    await expect.poll(() => shelf.node('n1', 'status')).toBe('');
    await writeFile(join(data, 'journal.log'), 'damaged\n');
    await storage.cutOver(cluster, of, 'old', ctx);
    await shelf.node('n1', 'start');
    expect(await shelf.admin('n1', 'get', 'on')).toBe('journal\n');
    await storage.drop(cluster, of, 'new', ctx);
    expect(await readdir(data)).toEqual(['raft.db', 'snapshots']);
  });

  it('a superseded worker cannot drop a storage engine', async () => {
    await make();
    const node = nodeSpec(cluster, 'n1');
    await deps.host(node).lock.claim({ ...ctx, token: 2000 });
    await expect(storage.drop(cluster, of, 'new', { ...ctx, token: 1000 })).rejects.toMatchObject({
      code: 'EFFECT_OVERTAKEN',
    });
    expect(await storage.look(cluster, of, ctx)).toMatchObject({ hasOther: true });
  });
});
