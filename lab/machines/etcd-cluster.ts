import { setTimeout as delay } from 'node:timers/promises';
import { ClusterSpec } from '../../core/index.js';
import { sudoers } from '../../adapters/hosts/installed/access.js';
import { InstalledHostSettings } from '../../adapters/hosts/installed/settings.js';
import { type EtcdVersion, prepareEtcd } from '../etcd/binaries.js';
import { isHealthy, statusOf } from '../etcd/inspect.js';
import type { Sample } from '../scenario/run.js';
import { grantAccessScript, machineAddress, machineName, onMachine, sshConfig } from './machine.js';

const numbers = [1, 2, 3] as const;
const versions = ['3.5.35', '3.6.16'] as const satisfies EtcdVersion[];
const directoryOf = (version: string): string => `/opt/etcd-v${version}-linux`;
const idOf = (number: number): string => `e${number}`;

/**
 * Two installation methods: release directories with a custom unit, as in etcd's docs, and Debian packages.
 */
const installations = {
  directories: {
    installer: { kind: 'directory', link: '/opt/etcd' },
    dataDir: '/var/lib/etcd',
    artifactOf: async (version: EtcdVersion) => ({
      path: directoryOf(version),
      sha256: (await prepareEtcd(version)).sha256,
    }),
    install: (version: string) => `
      for v in ${versions.join(' ')}; do [ -d /opt/etcd-v$v-linux ] || cp -r /srv/repo/etcd-v$v-linux /opt/; done
      ln -sfn ${directoryOf(version)} /opt/etcd
      cat > /etc/systemd/system/etcd.service <<'X'
[Unit]
After=network-online.target
[Service]
Type=notify
User=etcd
EnvironmentFile=/etc/default/etcd
ExecStart=/opt/etcd/etcd
Restart=always
RestartSec=1s
LimitNOFILE=65536
[Install]
WantedBy=multi-user.target
X
      systemctl daemon-reload; systemctl enable -q etcd; systemctl reset-failed etcd 2>/dev/null || true`,
  },
  packages: {
    installer: { kind: 'apt', name: 'etcd-server' },
    dataDir: '/var/lib/etcd/default',
    artifactOf: (version: EtcdVersion) => Promise.resolve({ packages: { 'etcd-server': `${version}-1` } }),
    // policy-rc.d prevents the package from starting the member, which would block until its peers are up.
    install: (version: string) => `
      rm -f /etc/systemd/system/etcd.service; systemctl daemon-reload
      apt-get update >/dev/null 2>&1
      printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d; chmod 755 /usr/sbin/policy-rc.d
      apt-get install -y --allow-downgrades etcd-server=${version}-1 >/dev/null 2>&1
      rm /usr/sbin/policy-rc.d; systemctl enable -q etcd`,
  },
} as const;

/** Starts etcd under systemd on three test machines, with an environment file and automatic restarts. */
export async function createEtcdMachines({
  name,
  directory,
  version = '3.5.35',
  by = 'directories',
  single = false,
}: {
  readonly name: string;
  readonly directory: string;
  readonly version?: (typeof versions)[number];
  readonly by?: keyof typeof installations;
  /**
   * Starts only the first node, as a single-member cluster with etcd's default peer URL. The other nodes are
   * configured with all three members.
   */
  readonly single?: boolean;
}): Promise<Sample> {
  const { installer, dataDir, artifactOf, install } = installations[by];
  const artifacts: Record<string, unknown> = {};
  for (const release of versions) artifacts[release] = await artifactOf(release);
  const cluster = ClusterSpec.parse({
    name,
    system: 'etcd',
    artifacts,
    settings: { peers: Object.fromEntries(numbers.map((n) => [idOf(n), `${machineAddress(n)}:2380`])) },
    nodes: numbers.map((n) => ({
      id: idOf(n),
      address: `${machineAddress(n)}:2379`,
      host: {
        kind: 'installed',
        machine: { kind: 'ssh', destination: `rollgate@${machineName(n)}`, config: sshConfig() },
        service: { kind: 'systemd', unit: 'etcd' },
        package: installer,
        dataDir,
        user: 'etcd',
        record: '/var/lib/etcd/.rollgate',
      },
    })),
  });
  await Promise.all(
    cluster.nodes.map(({ host }, i) => {
      const sudoRules = sudoers('rollgate', InstalledHostSettings.parse(host), cluster.artifacts);
      return onMachine(
        i + 1,
        `${resetScript(i + 1, dataDir)}\n${install(version)}\n${grantAccessScript(sudoRules)}`,
      );
    }),
  );
  const members = single ? [1] : numbers;
  if (single) await onMachine(1, "sed -i '/PEER_URLS\\|INITIAL/d' /etc/default/etcd");
  // Start the members concurrently, because each start blocks until there is a quorum.
  await Promise.all(members.map((n) => onMachine(n, 'systemctl start etcd')));
  const level = `${version.split('.').slice(0, 2).join('.')}.0`;
  for (const n of members) {
    const address = `${machineAddress(n)}:2379`;
    for (
      let i = 0;
      !((await isHealthy(address)) && (await statusOf(address)).clusterVersion === level);
      i++
    ) {
      if (i === 200) throw new Error(`etcd on ${machineName(n)} is not healthy after 20 s`);
      await delay(100);
    }
  }
  return {
    directory,
    cluster,
    async destroy() {
      // A member that starts at a later test's reboot would delay that boot while it waits for its quorum.
      await Promise.all(numbers.map((n) => onMachine(n, 'systemctl disable -q --now etcd')));
    },
  };
}

const resetScript = (number: number, dataDir: string): string => `
  systemctl stop etcd 2>/dev/null || true
  id etcd >/dev/null 2>&1 || useradd -r -d /var/lib/etcd etcd
  rm -rf /var/lib/etcd; install -d -o etcd -g etcd -m 700 /var/lib/etcd ${dataDir}
  cat > /etc/default/etcd <<X
ETCD_NAME=${idOf(number)}
ETCD_DATA_DIR=${dataDir}
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_ADVERTISE_CLIENT_URLS=http://${machineAddress(number)}:2379
ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://${machineAddress(number)}:2380
ETCD_INITIAL_CLUSTER=${numbers.map((n) => `${idOf(n)}=http://${machineAddress(n)}:2380`).join(',')}
ETCD_INITIAL_CLUSTER_TOKEN=lab-$(date +%s | head -c 8)
X`;
