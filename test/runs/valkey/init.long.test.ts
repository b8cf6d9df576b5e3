import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ClusterSpec, nodeSpec } from '../../../core/index.js';
import { draftCluster, SetupHosts } from '../../../adapters/discovery/setup/index.js';
import { startSystem } from '../../support/valkey-system.js';

it('init prompts for the passwords of the nodes and Sentinels, and drafts working settings', async () => {
  const { sample, ctx, blockers } = await startSystem({ product: 'redis', sentinels: 2, nodesEach: 2 });
  const { cluster } = sample;
  const passwords = ['mistyped', 'PASSWORD', 'PASSWORD'];
  const questions = {
    isInteractive: true,
    text: (_: string, flag: string) =>
      Promise.resolve(flag.includes('.package') ? 'apt:redis-tools' : 'sample'),
    secret: () => Promise.resolve(passwords.shift() ?? ''),
    confirm: () => Promise.resolve(false),
    tell: () => undefined,
  };
  const options = { to: '7.4.7', user: 'rollgate', answer: { 'sentinel.user': 'rollgate' } };
  const setup = { options, tls: {}, env: {}, questions, ctx };
  const url = new URL(`redis://${nodeSpec(cluster, 'n2').address}`);
  const { name, spec } = await draftCluster(setup, new SetupHosts(setup), url, (_, account, password) => {
    const file = join(sample.directory, account);
    writeFileSync(file, password, { mode: 0o600 });
    return file;
  });
  const { nodes, settings } = ClusterSpec.parse({ name, ...spec });
  expect(passwords).toEqual([]);
  expect(nodes.map((n) => n.address)).toEqual(cluster.nodes.map((n) => n.address));
  expect(await blockers({ ...cluster, settings })).toEqual([]);
});
