import { expect, it } from 'vitest';
import { type ClusterSpec, nodeSpec, outcomeOf } from '../../../core/index.js';
import { machineAddress, onMachine, sshConfig } from '../../../lab/machines/machine.js';
import { queryColumn, etc, machineOf, unit } from '../../../lab/machines/postgres-cluster.js';
import { sampleUpgrade } from '../../../lab/scenario/run.js';
import { createInstalledHost } from '../../../adapters/hosts/installed/host.js';
import { createPostgresSystem } from '../../../adapters/systems/postgres/system.js';
import { discoverCluster } from '../../../worker/index.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { runLog, upgradePostgres } from '../upgrade.js';

const virtualIp = machineAddress(100);
const primaryAddress = `${virtualIp}:5432`;
const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'virtual-ip' };
const upstream = "SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming'";

/**
 * Gives a host the same machine ID as the others, and the virtual IP while it runs the primary. `arp_notify`
 * announces the address.
 */
const setUp = `
  echo 0123456789abcdef0123456789abcdef >/run/cloned-id; mount --bind /run/cloned-id /etc/machine-id
  echo 1 >/proc/sys/net/ipv4/conf/host0/arp_notify
  cat >/run/follow-primary <<'X'
while sleep 1; do
  if [ "$(/usr/lib/postgresql/17/bin/psql -XAt -h "$(hostname)" -U postgres -c 'SELECT pg_is_in_recovery()')" = f ]
  then ip address add ${virtualIp}/32 dev host0 && ip link set host0 address "$(cat /sys/class/net/host0/address)"
  else ip address del ${virtualIp}/32 dev host0; fi
done
X
  systemd-run -q sh /run/follow-primary
  sed -i 's/host=${machineAddress(1)} /host=${virtualIp} /' ${etc}/conf.d/lab.conf; systemctl reload ${unit}`;

/** The worker reaches the host of `id` through the virtual IP. */
const throughVirtualIp = (cluster: ClusterSpec, id: string): ClusterSpec => {
  const machine = { kind: 'ssh', destination: `rollgate@${virtualIp}`, config: sshConfig() };
  return {
    ...cluster,
    nodes: cluster.nodes.map((n) => (n.id === id ? { ...n, host: { ...n.host, machine } } : n)),
  };
};

it('R-ROLL-1, R-SAFE-4: upgrades a cluster behind a virtual IP and never mistakes that address for a node', async () => {
  await upgradePostgres({
    before: async (sample) => {
      for (const machine of [1, 2, 3]) await onMachine(machine, setUp);
      for (const id of ['n2', 'n3'])
        await expect.poll(() => queryColumn(sample, id, upstream)).toEqual([virtualIp]);
      for (const given of [virtualIp, machineAddress(1), machineAddress(2)]) {
        const { spec } = await discoverCluster({
          url: `postgres://postgres@${given}`,
          login: 'rollgate',
          sshConfig: sshConfig(),
          tls: {},
          signal: ctx.signal,
        });
        expect(spec.nodes.map((n) => n.address)).toEqual(sample.cluster.nodes.map((n) => n.address));
        expect(spec.settings).toMatchObject({ primaryAddress });
      }
      return { ...sample.cluster, settings: { ...sample.cluster.settings, primaryAddress } };
    },
    after: async ({ sample, cluster, client }, { state }) => {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(state.writes).toMatchObject({ lost: 0 });
      const primary = state.switchovers[0]?.to ?? '';
      for (const { id } of cluster.nodes)
        expect(await queryColumn(sample, id, upstream)).toEqual(id === primary ? [] : [virtualIp]);

      const host = createInstalledHost();
      const launch = createPostgresSystem({ host, secrets: createSecretResolver() }).launch(cluster, 'n1');
      const formerPrimary = nodeSpec(throughVirtualIp(cluster, 'n1'), 'n1');
      const pinned = { ...ctx, identities: state.identities };
      await expect(
        host(formerPrimary).lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 50 }, pinned),
      ).rejects.toMatchObject({ code: 'IDENTITY_CHANGED' });
      expect(await onMachine(machineOf(primary), `systemctl is-active ${unit}`)).toBe('active');

      const plan = await client.plan(
        throughVirtualIp(cluster, primary),
        sampleUpgrade(cluster, { to: '17.5', downgrade: true }),
      );
      expect(plan.refusals).toMatchObject([{ code: 'FLOATING_ADDRESS', node: primary }]);
    },
  });
});
