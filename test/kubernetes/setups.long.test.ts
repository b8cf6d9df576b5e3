import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parseSpecs } from '../../adapters/spec/index.js';
import type { ClusterSpec, Plan } from '../../core/index.js';
import { MaintenanceSpec } from '../../core/kinds/maintenance/spec.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { inCheckout } from '../../lab/checkout.js';
import { statusOf } from '../../lab/etcd/inspect.js';
import { buildImage, imageName, kubectl } from '../../lab/kubernetes/commands.js';
import { createEtcdSet, withEtcdClient } from '../../lab/kubernetes/etcd.js';
import { awaitReady, createStatefulSet, hostOf, podsOf, setImage } from '../../lab/kubernetes/statefulset.js';
import { clusterYaml, discover } from '../../lab/kubernetes/worker.js';
import { createEtcdMachines } from '../../lab/machines/etcd-cluster.js';
import { onMachine, realDisk, sshConfig } from '../../lab/machines/machine.js';
import { prepareShelf } from '../../lab/shelf/cluster.js';
import {
  all,
  approvalOf,
  etcdSample,
  expectOutcome,
  manage,
  reach,
  versionsOf,
} from '../support/kubernetes/sample.js';

const codesOf = ({ refusals }: Plan) => [...new Set(refusals.map(({ code }) => code))];

describe.concurrent('operations on a StatefulSet', () => {
  test('the plan names each unsupported setup', async (context) => {
    const name = 'checks';
    await createEtcdSet(name);
    const cluster = await discover(name);
    const valkey = { ...cluster, name: 'cache', system: 'valkey', settings: {} };
    const statefulSets = [{ namespace: 'data', name, replicas: 3 }];
    const { plan, client } = await manage(context, cluster, { values: { statefulSets } }, [valkey]);
    const patch = (change: object) =>
      kubectl('patch', 'statefulset', name, '--type=merge', '-p', JSON.stringify(change));
    expect((await plan()).kind).toBe('possible');
    expect(codesOf(await plan({ accept: [] }))).toEqual(['V2_UNCHECKED']);

    const parsed = parseSpecs([{ file: 'cache.yaml', text: clusterYaml(valkey) }]).clusters.get(
      'cache',
    ) as ClusterSpec;
    const maintenance = MaintenanceSpec.parse({ name, cluster: 'cache' });
    await expect(client.planMaintenance({ cluster: parsed, maintenance })).rejects.toMatchObject({
      code: 'SPEC_INVALID',
    });

    const owner = { apiVersion: 'example.com/v1', kind: 'EtcdCluster', name, uid: '1', controller: true };
    await patch({
      metadata: { ownerReferences: [owner] },
      spec: { updateStrategy: { type: 'RollingUpdate' } },
    });
    expect((await plan()).refusals.map(({ code }) => code)).toEqual(['OPERATOR_OWNED', 'UPDATE_STRATEGY']);
    await patch({
      metadata: { ownerReferences: null },
      spec: { updateStrategy: { type: 'OnDelete', rollingUpdate: null } },
    });

    await patch({ spec: { replicas: 4 } });
    expect(codesOf(await plan())).toEqual(['RBAC_MISSING']);
    await patch({ spec: { replicas: 3 } });
    const upgrade = RollingUpgradeSpec.parse({ name, cluster: name, to: '1' });
    await expect(client.plan(cluster, { ...upgrade, to: 'latest' })).rejects.toMatchObject({
      code: 'PLAN_REFUSED',
    });

    // The chart grants nothing that the plan does not require.
    const role = `role/${name}:${name}:${name}`;
    const { rules } = JSON.parse(await kubectl('get', role, '-o', 'json')) as {
      rules: { verbs: string[] }[];
    };
    const grants = rules.flatMap((rule) => rule.verbs.map((verb) => ({ ...rule, verbs: [verb] })));
    for (const grant of grants) {
      await kubectl(
        'patch',
        role,
        '-p',
        JSON.stringify({ rules: grants.filter((other) => other !== grant) }),
      );
      expect(codesOf(await plan()), JSON.stringify(grant)).toEqual(['RBAC_MISSING']);
    }
  });

  test('a rolling restart applies a changed template, reports a later change, and rejects another version', async (context) => {
    const { name, cluster, client } = await etcdSample(context, 'restart');
    const input = { cluster, maintenance: MaintenanceSpec.parse({ name, cluster: name, soak: '0s' }) };
    await setImage(name, 'etcd:v3.6.16');
    expect(codesOf(await client.planMaintenance(input))).toEqual(['TEMPLATE_CHANGED']);
    await setImage(name, 'etcd:v3.5.35');
    await kubectl('set', 'env', `statefulset/${name}`, 'ETCD_LOG_LEVEL=warn');
    const result = await withEtcdClient(name, async () => {
      const handle = await client.startMaintenance(input);
      await reach(handle, ({ nodes }) => nodes.some(({ restartedAt }) => restartedAt));
      await kubectl(
        'patch',
        'statefulset',
        name,
        '-p',
        '{"spec":{"template":{"metadata":{"annotations":{"a":"b"}}}}}',
      );
      expect((await expectOutcome(handle, 'completed')).followUps).toHaveLength(1);
    });
    expect(result).toMatchObject({ lost: 0, leaderChanges: 1 });
    expect(await kubectl('get', 'pods', '-l', `app=${name}`, '-o', 'jsonpath={..env[*].value}')).toBe(
      'warn warn warn',
    );
  });

  test.for([
    ['adapter', ''],
    ['election', 'leadership-transfer'],
  ] as const)(
    '%s: a custom service is upgraded, then rolled back by patching its pods',
    async ([name, lacks], context) => {
      let binary = '';
      for (const version of ['1.0.0', '2.0.0'] as const) {
        binary = join((await prepareShelf(version)).directory, 'shelf');
        await buildImage(`shelf:${version}`, [binary], ['shelf']);
      }
      const peers = podsOf(name).map((pod) => `${pod}=${hostOf(name, pod)}:7001`);
      await createStatefulSet(name, 7000, {
        image: imageName('shelf:1.0.0'),
        args: [
          'serve',
          '--id=$(POD_NAME)',
          '--data=/data/shelf',
          '--client=:7000',
          '--peer=$(POD_IP):7001',
          `--bootstrap=${peers.join()}`,
          `--lacks=${lacks}`,
        ],
      });
      await awaitReady(name);
      const settings = {
        adapter: ['/opt/adapter.sh', '/opt/shelf'],
        parameters: { lacks },
        answerWithin: '10s',
      };
      const mounts = { '/opt/adapter.sh': inCheckout('lab/shelf/adapter.sh'), '/opt/shelf': binary };
      const { upgrade, uids } = await manage(context, await discover(name, { settings }), { mounts });
      await setImage(name, 'shelf:2.0.0');
      const handle = await upgrade({ to: '2.0.0', approvals: { before: ['finish'] } });
      await approvalOf(handle, 'finish');
      const upgraded = await handle.status();
      expect(upgraded.nodes.map(({ version }) => version)).toEqual(all('2.0.0'));
      const before = await uids();
      await handle.rollback();
      const downgraded = await expectOutcome(handle, 'rolled-back');
      expect(downgraded.nodes.map(({ version, status }) => `${version} ${status}`)).toEqual(
        all('1.0.0 complete'),
      );
      expect(downgraded.followUps).toHaveLength(1);
      expect(await uids()).toBe(before);
    },
  );

  test('one train upgrades a StatefulSet and an SSH cluster', async (context) => {
    const name = 'fleet';
    const [ssh] = await Promise.all([
      createEtcdMachines({ name: 'hosts', directory: tmpdir() }),
      createEtcdSet(name),
    ]);
    context.onTestFinished(() => ssh.destroy());
    for (const number of [1, 2, 3]) await onMachine(number, 'ip route replace default via 10.78.0.254');
    const secrets = {
      key: readFileSync(join(realDisk(), 'key'), 'utf8'),
      config: readFileSync(sshConfig(), 'utf8')
        .replace(/^Control.*/gm, '')
        .replace(/IdentityFile .*/, 'IdentityFile /etc/rollgate/key'),
    };
    const hosts = JSON.parse(
      JSON.stringify(ssh.cluster).replaceAll(sshConfig(), '/etc/rollgate/config'),
    ) as ClusterSpec;
    const { client, cluster } = await manage(
      context,
      await discover(name, { host: { writeTemplate: true } }),
      { secrets },
      [hosts],
    );
    const train = `
      apiVersion: rollgate/v1
      kind: ReleaseTrain
      metadata: { name: etcd-3.6 }
      spec:
        to: 3.6.16
        lookEvery: 1s
        upgrade: { accept: [v2-unchecked], soak: 0s, onFailure: rollback, switch: { approval: false, burnIn: 0s } }
        waves: [{ clusters: [fleet, hosts], maxConcurrent: 2 }]`;
    const specs = parseSpecs([
      { file: 'train.yaml', text: [train, clusterYaml(cluster), clusterYaml(hosts)].join('\n---\n') },
    ]);
    const handle = await client.startTrain({
      train: specs.trains.get('etcd-3.6') as never,
      clusters: [...specs.clusters.values()],
    });
    const progress = async () => (await handle.status()).progress;
    await context.expect
      .poll(async () => (await progress()).status, { interval: 1000 })
      .toMatch(/completed|halted/);
    expect((await progress()).status, JSON.stringify(await progress())).toBe('completed');
    for (const each of [name, 'hosts']) await expectOutcome(await client.get(each), 'completed');
    expect(await versionsOf(name)).toEqual(all('3.6.16'));
    for (const { address } of hosts.nodes) expect((await statusOf(address)).version).toBe('3.6.16');
  });
});
