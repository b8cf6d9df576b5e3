import { setTimeout as delay } from 'node:timers/promises';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { etcd } from '../../support/safety/etcd.js';
import { inspectRules, systemOf } from '../../support/safety/inspect.js';
import { replicaOf } from '../../support/safety/kinds.js';
import { addLine } from '../../support/safety/subject.js';
import { inspectWithoutPrimary } from '../../../activities/safety/inspect.js';
import { createEtcdSampleCluster } from '../../../lab/etcd/cluster.js';
import { sampleContext } from '../../../lab/postgres/sample-cluster.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { nodeSpec } from '../../../core/index.js';

it('compares the quota in use, after the file of a member was corrected', async () => {
  const subject = await etcd();
  onTestFinished(() => subject.destroy());
  const node = replicaOf(subject);
  const revert = await addLine(subject.configFile(node), 'quota-backend-bytes: 104857600');
  await subject.applyFile(node);
  // Modification times are compared in whole seconds.
  await delay(2000).then(revert);
  expect((await inspectRules(subject.cluster)).obstacles).toMatchObject([
    { acceptAs: 'setting/quota-backend-bytes', resolvedByRestart: true },
  ]);
});

it('reads the settings of a standalone node that rollgate did not start', async () => {
  const args = ['--max-request-bytes=10485760', '--quota-backend-bytes=4294967296'];
  const sample = await createEtcdSampleCluster({ standalone: true, args });
  onTestFinished(() => sample.destroy());
  const { cluster } = sample;
  const seed = nodeSpec(cluster, 'etcd-1');
  const record = join(layoutOf(seed).directory, 'rollgate', 'pid.json');
  await rename(record, `${record}.hidden`);
  onTestFinished(() => rename(`${record}.hidden`, record));
  const deps = { secrets: createSecretResolver(), system: systemOf };
  const inspect = (changes = {}) => inspectWithoutPrimary(deps, { ...cluster, ...changes }, sampleContext);

  expect(await inspect()).toMatchObject({ blockers: [], notes: [], safety: { unverified: [] } });
  const { blockers } = await inspect({ settings: { ...cluster.settings, args: [] } });
  expect(blockers.map(({ acceptAs }) => acceptAs)).toEqual(
    expect.arrayContaining(['setting/max-request-bytes', 'setting/quota-backend-bytes']),
  );
  const { safety } = await inspect({ nodes: [{ ...seed, host: nodeSpec(cluster, 'etcd-2').host }] });
  expect(safety.unverified.join()).toContain('cannot inspect the etcd process of etcd-1');
});
