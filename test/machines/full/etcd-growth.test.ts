import { expect, it } from 'vitest';
import { type ClusterSpec, outcomeOf, type RunState } from '../../../core/index.js';
import { ClusterGrowthSpec } from '../../../core/kinds/cluster-growth/spec.js';
import { prepareGoTool } from '../../../lab/etcd/binaries.js';
import { getAt, membersAt, putAt } from '../../../lab/etcd/inspect.js';
import { createEtcdMachines } from '../../../lab/machines/etcd-cluster.js';
import { boot, cutPower, machineAddress, onMachine, sshConfig } from '../../../lab/machines/machine.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { runOn } from '../../../lab/scenario/run.js';
import type { RollgateClient } from '../../../client/index.js';
import { discoverCluster } from '../../../worker/index.js';
import { runLog } from '../upgrade.js';

const clientOf = (machine: number): string => `${machineAddress(machine)}:2379`;
/** With this drop-in, systemd keeps trying to start the incomplete member. */
const dropIn = '/etc/systemd/system/etcd.service.d/again.conf';
const enableRestarts = `printf '[Service]\\nRestart=always\\nRestartSec=3s\\n' | install -Dm 644 /dev/stdin ${dropIn}; sync ${dropIn}`;
const peerUrl = `http://${machineAddress(1)}:2380`;

function expectProven(state: RunState): void {
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
}

/**
 * Verifies that the plan rejects the single member's localhost peer URL, then applies the suggested remedy.
 */
async function fixPeerUrl(
  client: RollgateClient,
  cluster: ClusterSpec,
  growth: ClusterGrowthSpec,
): Promise<void> {
  const found = await discoverCluster({
    url: new URL(`http://${clientOf(1)}`),
    login: 'rollgate',
    sshConfig: sshConfig(),
    tls: {},
    signal: new AbortController().signal,
  });
  expect(found.spec).toMatchObject({
    nodes: [{ id: 'e1', address: clientOf(1) }],
    settings: { peers: { e1: 'localhost:2380' } },
  });
  await until('the worker plans', () => client.planGrowth({ cluster, growth }).then(() => true), 180_000);
  const peers = { ...(cluster.settings['peers'] as object), e1: 'localhost:2380' };
  const { refusals } = await client.planGrowth({
    cluster: { ...cluster, settings: { ...cluster.settings, peers } },
    growth,
  });
  expect(refusals, JSON.stringify(refusals)).toMatchObject([{ code: 'PEER_UNREACHABLE', node: 'e1' }]);
  const [, id = '', url] = /member update (\w+) --peer-urls=([^\s"]+)/.exec(refusals[0]?.remedy ?? '') ?? [];
  expect(url).toBe(peerUrl);
  const body = JSON.stringify({ ID: BigInt(`0x${id}`).toString(), peerURLs: [url] });
  expect((await fetch(`http://${clientOf(1)}/v3/cluster/member/update`, { method: 'POST', body })).ok).toBe(
    true,
  );
  expect((await client.planGrowth({ cluster, growth })).refusals[0]?.message).toMatch(/^e2 .* e1 .*refused/);
  await onMachine(1, `echo ETCD_LISTEN_PEER_URLS=${peerUrl} >>/etc/default/etcd; systemctl restart etcd`);
}

it.each([
  { by: 'directories', version: '3.5.35', data: '/var/lib/etcd', damage: 'rm -r member/wal' },
  { by: 'packages', version: '3.6.16', data: '/var/lib/etcd/default', damage: 'rm -r "$PWD"' },
] as const)(
  'R-FORM-5: grows etcd $version ($by) from one member to three despite a power loss, then rebuilds a member',
  async ({ by, version, data, damage }) => {
    const { program } = await prepareGoTool('linearizability');
    const runs = [{ add: ['e2', 'e3'] }, { rebuild: ['e3'] }];
    const result = await runOn(
      {
        env: { ROLLGATE_HISTORY_CHECKER: program },
        make: (where) => createEtcdMachines({ ...where, version, by, single: true }),
        async start(client, cluster) {
          const growth = ClusterGrowthSpec.parse({
            name: 'g',
            cluster: cluster.name,
            soak: '500ms',
            onFailure: 'rollback',
            probe: { writers: 4, interval: '50ms' },
            ...runs.shift(),
          });
          if (growth.add.length > 0) await fixPeerUrl(client, cluster, growth);
          return client.startGrowth({ cluster, growth });
        },
      },
      {
        async before({ cluster }) {
          await putAt(clientOf(1), 'before', 'kept');
          // On a busy host, a short timeout would make the plan consider the only member unreachable.
          return { ...cluster, settings: { ...cluster.settings, requestTimeout: '10s' } };
        },
        async during(context) {
          // Freeze the member's first start, so that the power loss leaves its data incomplete.
          await onMachine(
            2,
            `for _ in $(seq 20000); do set -- ${data}/rollgate-joining-*/pid; [ ! -s "$1" ] || break; sleep 0.01; done; kill -STOP "$(cat "$1")"`,
          );
          const pid = context.worker.pids.at(-1);
          if (pid === undefined) throw new Error('there is no worker');
          process.kill(pid, 'SIGSTOP');
          try {
            await onMachine(2, enableRestarts);
            await cutPower(2);
            await boot(2);
            const tried = await onMachine(2, `systemctl restart etcd || echo refused; ls ${data}`);
            expect(tried).toMatch(/^refused\nproxy\nrollgate-joining-\d+$/);
          } finally {
            process.kill(pid, 'SIGKILL');
            await onMachine(2, `rm -f ${dropIn}; systemctl daemon-reload`);
          }
          expectProven(await context.handle.result());
          await onMachine(3, `systemctl stop etcd; cd ${data}; ${damage}; systemctl start --no-block etcd`);
          await context.startAgain();
        },
        async after(_context, { state }) {
          expectProven(state);
          for (const machine of [1, 2, 3]) {
            expect(await onMachine(machine, `systemctl is-active etcd; ls ${data}`)).toBe('active\nmember');
            expect(await getAt(clientOf(machine), 'before', true)).toBe('kept');
            expect(await membersAt(clientOf(machine))).toHaveLength(3);
          }
        },
      },
    );
    expect(result.state.nodes.find((n) => n.id === 'e3')?.kept).toContain('.replaced-');
  },
);
