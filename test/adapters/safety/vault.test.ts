import { readFile, utimes } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { sampleContext as ctx } from '../../../lab/postgres/sample-cluster.js';
import type { VaultCluster } from '../../../lab/vault/cluster.js';
import { inspectRules, systemOf } from '../../support/safety/inspect.js';
import { addLine, type Subject } from '../../support/safety/subject.js';
import { vault } from '../../support/safety/vault.js';

it('names swapped addresses, what 1.21 rejects, an audit path, and the permissions that 0.2.0 did not need', async () => {
  const subject = (await vault()) as Subject & VaultCluster;
  onTestFinished(() => subject.destroy());
  const { cluster } = subject;
  const check = (order = [0, 1, 2]) => {
    const nodes = cluster.nodes.map((node, i) => ({
      ...node,
      address: cluster.nodes[order[i] ?? i]?.address ?? '',
    }));
    return systemOf(cluster).rehearse?.({ ...cluster, nodes }, { nodes: [], versions: ['1.21.4'] }, ctx);
  };
  expect(await check()).toEqual([]);
  expect(await check([1, 0, 2])).toMatchObject([{ node: 'vault-0' }, { node: 'vault-1' }]);
  expect(await check([0, 2, 1])).toMatchObject([{ node: 'vault-1' }, { node: 'vault-2' }]);

  for (const [line, risks] of [
    ['max_lease_ttl = "1h"', cluster.nodes.map(() => 'start-failure')],
    ['default_lease_ttl = "60m"', []],
  ] as const) {
    for (const file of cluster.nodes.map(({ id }) => subject.configFile(id))) {
      await addLine(file, line);
      await utimes(file, new Date(), new Date(Date.now() + 5000));
    }
    const notes: unknown = expect.arrayContaining([expect.stringMatching(/max_lease_ttl.*2764800s.*3600s/)]);
    expect(await inspectRules(cluster)).toMatchObject({ risks, notes });
  }

  await subject.damage.cause();
  await subject.failure?.cause();
  expect((await inspectRules(cluster)).risks).toEqual(['path/audit/log']);
  const revert = await addLine(subject.configFile('vault-1'), 'disable_mlock = true');
  expect(await check()).toMatchObject([
    { code: 'WOULD_NOT_START', node: 'vault-1' },
    { acceptAs: 'policy/repeats' },
  ]);
  await revert();

  const policy = await readFile(inCheckout('test/releases/1a2bcf69/examples/vault-policy.hcl'), 'utf8');
  await subject.call('vault-0', 'sys/policies/acl/rollgate', { policy });
  const { risks, safety } = await inspectRules(cluster);
  expect([await check(), risks]).toEqual([[], []]);
  expect(safety.unverified.join()).toMatch(/sys\/audit.*sys\/policies\/acl/);
});
