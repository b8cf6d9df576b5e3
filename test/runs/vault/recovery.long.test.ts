import { readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Client } from '@temporalio/client';
import { expect, it, onTestFinished } from 'vitest';
import { awaitedApproval } from '../../../core/index.js';
import { newReachableDirectory } from '../../../lab/artifact-cache.js';
import { sampleRestart } from '../../../lab/scenario/restart.js';
import { runOn, sampleUpgrade, type ScenarioContext } from '../../../lab/scenario/run.js';
import { createVaultCluster, type VaultCluster } from '../../../lab/vault/cluster.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { makeCertificates } from '../../support/etcd/tls.js';
import { expectEnd, expectOneLeaderChange, vaultUpgrade, withSettings } from '../../support/vault.js';

/** Searches the workflow history, the worker log, the probe's journal and the reports. */
async function expectNoSecrets({ sample, artifacts }: ScenarioContext<VaultCluster>): Promise<void> {
  const { connection, namespace } = await connectTemporal();
  onTestFinished(() => connection.close());
  const handle = new Client({ connection, namespace }).workflow.getHandle(`rollgate/${sample.cluster.name}`);
  const flatten = (value: unknown): string => {
    if (value instanceof Uint8Array) return Buffer.from(value).toString();
    return typeof value === 'object'
      ? Object.values(value ?? {})
          .map(flatten)
          .join()
      : JSON.stringify(value);
  };
  const history = flatten(await handle.fetchHistory());
  expect(history).toContain('unsealKeys');
  const entries = await readdir(artifacts, { recursive: true, withFileTypes: true });
  const files = entries.filter((e) => e.isFile()).map((e) => join(e.parentPath, e.name));
  const texts = await Promise.all(
    [...files, join(dirname(artifacts), 'worker.log')].map((f) => readFile(f, 'utf8')),
  );
  for (const secret of [sample.token, ...sample.unsealKeys])
    expect([history, ...texts].some((text) => text.includes(secret))).toBe(false);
}

it("survives worker crashes before an unseal and after the shutdown, with Vault's default timing", async () => {
  const faults = [
    { activity: 'saveBackup', at: 'after', nth: 1 },
    { activity: 'startNode', at: 'after', nth: 1 },
    { activity: 'stopLeader', at: 'after', nth: 1 },
    { activity: 'installArtifact', at: 'after', nth: 1, node: 'vault-0' },
  ] as const;
  await runOn(vaultUpgrade({ defaultTiming: true }), {
    faults,
    async after(context, { state, fired }) {
      const { sample, client, cluster } = context;
      await expectEnd(sample, state);
      await expectOneLeaderChange(sample, state);
      expect(fired).toHaveLength(faults.length);
      await expectNoSecrets(context);
      const plan = await client.plan(cluster, sampleUpgrade(cluster, { to: '1.21.4', downgrade: true }));
      expect(plan.refusals.map(({ code }) => code)).toContain('VERSION_DOWNGRADE');
    },
  });
});

it('unseals nodes that crash during a soak and an approval, and rolls back the standbys', async () => {
  await runOn(vaultUpgrade({}, { soak: '4s', approvals: { before: ['switchover'] } }), {
    async during({ sample, handle, until }) {
      const { nodes } = await until('a node soaks', (s) => s.gates.some((g) => g.name === 'soak-held'));
      await sample.crash(nodes.find((n) => n.status !== 'pending')?.id ?? '');
      await until('the run waits for approval', (s) => awaitedApproval(s) !== undefined);
      await sample.crash('vault-2');
      await handle.rollback({ by: 'the test' });
    },
    async after({ sample }, { state }) {
      await expectEnd(sample, state, '1.21.4', 'rolled-back');
      expect(state.switchovers).toEqual([]);
    },
  });
});

it('completes an upgrade with a step-down after all nodes restart sealed', async () => {
  await runOn(vaultUpgrade({}, { soak: '4s' }), {
    before: (sample) => withSettings(sample, { switchover: 'step-down' }),
    async during({ sample, cluster, until }) {
      await until('a node soaks', (s) => s.gates.some((g) => g.name === 'soak-held'));
      await Promise.all(cluster.nodes.map(({ id }) => sample.crash(id)));
    },
    after: ({ sample }, { state }) => expectEnd(sample, state),
  });
});

it('waits for manual unsealing with KV version 1 on installed hosts, and rejects a late rollback', async () => {
  const options = { host: 'installed', kvVersion: 1, versions: ['1.19.0', '1.21.4'] } as const;
  await runOn(vaultUpgrade(options, { to: '1.21.4' }), {
    before: (sample) => withSettings(sample, { unsealKeys: [] }),
    async during({ sample, handle, until }) {
      for (let i = 0; i < 3; i++) {
        const isPrompt = ({ text }: { text: string }): boolean => text.includes('vault operator unseal');
        const { timeline } = await until(
          'the run asks for keys',
          (s) => new Set(s.timeline.filter(isPrompt).map((e) => e.node)).size > i,
        );
        const node = timeline.findLast(isPrompt)?.node ?? '';
        if (node === 'vault-0')
          await expect(handle.rollback({ by: 'the test' })).rejects.toMatchObject({
            code: 'CONTROL_REFUSED',
          });
        await sample.unseal(node);
      }
    },
    after: ({ sample }, { state }) => expectEnd(sample, state, '1.21.4'),
  });
});

it('restarts a cluster with TLS, redacted addresses and transit auto-unseal', async () => {
  const directory = await newReachableDirectory('rollgate-vault-tls-');
  onTestFinished(() => rm(directory, { recursive: true }));
  const { server: tls } = await makeCertificates(join(directory, 'certificates'));
  const transit = await createVaultCluster({ nodes: 1 });
  onTestFinished(() => transit.destroy());
  await transit.call('vault-0', 'sys/mounts/transit', { type: 'transit' });
  const config = `seal "transit" {
    address = "http://${transit.cluster.nodes[0]?.address ?? ''}"
    token = "${transit.rootToken}"
    mount_path = "transit"
    key_name = "unseal"
  }`;
  await runOn(
    {
      ...vaultUpgrade({ tls, config, listener: 'redact_addresses = true' }),
      start: (client, cluster) =>
        client.startMaintenance({ cluster, maintenance: sampleRestart(cluster, { ifPending: false }) }),
    },
    {
      async after({ sample }, { state }) {
        await expectEnd(sample, state, '1.21.4');
        await expectOneLeaderChange(sample, state);
      },
    },
  );
});
