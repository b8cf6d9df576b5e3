import { appendFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type EffectContext, nodeSpec } from '../../../../core/index.js';
import type { GrowthFacet } from '../../../../core/ports/growth.js';
import { withOnly } from '../../../../core/with-only.js';
import { freePort } from '../../../../lab/free-port.js';
import { createShelfCluster, type ShelfCluster } from '../../../../lab/shelf/cluster.js';
import { createHosts } from '../../../../adapters/registry/hosts.js';
import { createProgramSystem } from '../../../../adapters/systems/program/system.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { adapterWith } from '../../../support/adapter-with.js';

const host = createHosts();
const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
const wanted = { members: ['n1'], add: ['n2', 'n3'], rebuild: [], begun: [], version: '1.0.0' };
let shelf: ShelfCluster;

beforeAll(async () => {
  shelf = await createShelfCluster({ nodes: 1, spares: 2 });
  await shelf.admin('n1', 'put', 'color', 'green');
});
afterAll(() => shelf.destroy());

/** Returns a new growth facet, which has no cached adapter description. */
function facet(): GrowthFacet {
  const { growth } = createProgramSystem({ host, secrets: createSecretResolver() });
  if (!growth) throw new TypeError();
  return growth;
}

/**
 * Configures the node to bootstrap its own cluster on an empty directory, at a peer address that the primary
 * does not know.
 */
async function enableBootstrap(node: string): Promise<void> {
  const peer = `127.0.0.1:${await freePort()}`;
  await appendFile(
    join(shelf.directory, node, 'settings'),
    `SHELF_PEER=${peer}\nSHELF_BOOTSTRAP=${node}=${peer}\n`,
  );
}

it.each(['add', 'promote', 'remove'])('R-FORM-5: rejects an adapter without "%s"', async (verb) => {
  const lacking = await adapterWith(
    shelf,
    `if [ "$verb" = describe ]; then honest "$@" | sed 's/"${verb}", //'; exit; fi`,
  );
  expect((await facet().inspect(lacking, wanted, ctx)).obstacles).toMatchObject([
    { code: 'GROWTH_UNSUPPORTED', message: expect.stringMatching(`^[^"]*"${verb}"$`) as string },
  ]);
});

it('R-FORM-5: a node that "add" makes a voter is started and reported, and a lost quorum is attributed to it', async () => {
  const growth = facet();
  const joining = { node: 'n2', before: {} };
  const node = nodeSpec(shelf.cluster, 'n2');
  const observedAs = async (edit: string) =>
    withOnly(
      await adapterWith(shelf, `if [ "$verb" = observe ]; then honest "$@" | sed -E '${edit}'; exit; fi`),
      ['n1', 'n2'],
    );
  const allVote = String.raw`s/"voters": [^]]*\], "members": ([^]]*\])/"voters": \1, "members": \1/`;
  const cluster = await observedAs(allVote);
  await growth.fill(cluster, joining, ctx);
  const record = { checkpoint: 'filled', runId: 'r', at: new Date().toISOString(), resumeHint: '' };
  await host(node).data.writeMode({ ...record, mode: 'seeded' }, ctx);
  await expect(growth.start(cluster, joining, ctx)).rejects.toMatchObject({
    code: 'SYSTEM_REFUSED',
    message: expect.stringContaining('made n2 a voter') as string,
  });
  expect(await shelf.node('n2', 'status')).not.toBe('');

  const removal = { suffix: 'voter', forGood: true, stopMs: 10_000 };
  const noQuorum = await observedAs(`${allVote}; s/"serving": true/"serving": false/`);
  await expect(growth.retire(noQuorum, joining, removal, ctx)).rejects.toMatchObject({
    code: 'GATE_HELD',
    message: expect.stringMatching(/n2 .*no quorum/) as string,
  });
  await growth.retire(await observedAs(allVote), joining, removal, ctx);
  await host(node).data.writeMode(undefined, ctx);
  expect(await shelf.admin('n1', 'status')).toContain('members=n1\n');
});

it.each([
  ['id', ''],
  [
    'name',
    `if [ "$verb" = observe ]; then honest "$@" | sed -E 's/"cluster": "[^"]+"/"cluster": "shelf"/'; exit; fi`,
  ],
])(
  'R-FORM-5: stops and removes a node that bootstraps its own cluster, identified by %s',
  async (suffix, lines) => {
    await enableBootstrap('n2');
    const growth = facet();
    const cluster = withOnly(await adapterWith(shelf, lines), ['n1', 'n2']);
    const joining = { node: 'n2', before: {} };
    await growth.fill(cluster, joining, ctx);
    await expect(growth.start(cluster, joining, ctx)).rejects.toThrow(/n2 .*primary.*separate cluster/);
    expect(await shelf.node('n2', 'status')).toBe('');
    const { kept = '' } = await growth.retire(
      cluster,
      joining,
      { suffix, forGood: true, stopMs: 10_000 },
      ctx,
    );
    expect(await readdir(kept)).toContain('raft.db');
    expect(await shelf.admin('n1', 'status')).toContain('members=n1\n');
  },
);

it('R-FORM-5: the mode file keeps the sample service from starting early or bootstrapping', async () => {
  await enableBootstrap('n3');
  const node = nodeSpec(shelf.cluster, 'n3');
  const record = { checkpoint: 'cleared', runId: 'r', at: new Date().toISOString(), resumeHint: '' };
  await host(node).data.writeMode({ ...record, mode: 'preparing' }, ctx);
  await expect(shelf.node('n3', 'start')).rejects.toThrow('is not ready');
  await host(node).data.writeMode({ ...record, mode: 'seeded' }, ctx);
  await shelf.node('n3', 'start');
  await expect.poll(() => shelf.admin('n3', 'status'), { timeout: 30_000 }).toContain('last_index=0\n');
});
