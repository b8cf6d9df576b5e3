import { afterAll, beforeAll, expect, it } from 'vitest';
import type { EffectContext } from '../../../../core/index.js';
import { createShelfCluster, type ShelfCluster } from '../../../../lab/shelf/cluster.js';
import { createHosts } from '../../../../adapters/registry/hosts.js';
import { createProgramSystem } from '../../../../adapters/systems/program/system.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';

const host = createHosts();
const { membership, switchover, versionSwitch, observe } = createProgramSystem({
  host,
  secrets: createSecretResolver(),
});
const withToken = (token: number): EffectContext => ({
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r',
  token,
});
let shelf: ShelfCluster;

beforeAll(async () => {
  shelf = await createShelfCluster({ version: '2.0.0' });
});
afterAll(() => shelf.destroy());

it('R-TRUTH-3, R-OWN-1: requests from a superseded worker do not reach the service', async () => {
  if (versionSwitch?.kind !== 'by-command' || switchover?.kind !== 'transfer') throw new TypeError();
  const { cluster } = shelf;
  const { groups } = await observe(cluster, withToken(1000));
  const [from = ''] = groups[0]?.primaries ?? [];
  const candidates = cluster.nodes.map((n) => n.id).filter((id) => id !== from);
  const [replica = ''] = candidates;
  const epoch = groups[0]?.epoch.kind === 'known' ? groups[0].epoch.value : 0;
  const limits = { timeoutMs: 5000, pollMs: 20 };
  const facts = async () =>
    (await shelf.admin(from, 'status')).split('\n').filter((l) => /^(level|role|term|voters)=/.test(l));
  const before = await facts();

  // Only one host has seen the newer fencing token.
  const [, , last] = cluster.nodes;
  if (last) await host(last).lock.claim(withToken(2000));
  const late = [
    () => versionSwitch.raise(cluster, '2', withToken(1000)),
    () => membership?.removeMember(cluster, replica, limits, withToken(1000)),
    () =>
      switchover.transfer(cluster, from, { group: 'default', candidates, epoch, ...limits }, withToken(1000)),
  ];
  for (const ask of late) await expect(ask()).rejects.toMatchObject({ code: 'EFFECT_OVERTAKEN' });
  expect(await facts()).toEqual(before);

  await versionSwitch.raise(cluster, '2', withToken(3000));
  expect(await facts()).toContain('level=2');
});
