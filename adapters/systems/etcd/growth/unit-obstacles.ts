import { X509Certificate } from 'node:crypto';
import { isIP, isIPv4 } from 'node:net';
import type { ClusterSpec, EffectContext, NodeHost, NodeSpec, Obstacle } from '../../../../core/index.js';
import { DataDirectory } from '../../data-directory.js';
import { settingsOf } from '../client.js';
import { peerUrl } from '../launch.js';
import { withoutScheme } from '../member-list.js';
import { forceNewClusterObstacles } from '../next-version/next-version.js';
import { whyConfigRejected } from '../next-version/validate-config.js';
import { runOnHost } from '../process.js';
import { memberNameOf, settingOf, type UnitConfig, readUnitConfig } from './unit-settings.js';
import { isLoopback } from '../discover.js';

interface Joiner {
  readonly host: NodeHost;
  readonly cluster: ClusterSpec;
  readonly node: NodeSpec;
  readonly unit: UnitConfig;
  readonly ctx: EffectContext;
}

/** `remedy` is set if the fix is not to edit the setting. */
type Problem = readonly [name: string, needed: string, remedy?: string];

/**
 * Checks, before `rollgate grow` adds a node, that its systemd unit would start etcd with the data directory,
 * addresses and certificates that the cluster file implies. Read-only.
 * @param names The member names that are already in use.
 * @throws Any error from {@link readUnitConfig}.
 */
export async function unitObstacles(
  host: NodeHost,
  cluster: ClusterSpec,
  names: readonly string[],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const unit = await readUnitConfig(host, ctx);
  const joiner = { host, cluster, node: host.node, unit, ctx };
  const settings = settingsOf(cluster);
  const peer = peerUrl(settings, host.node.id);
  const client = `${settings.tls ? 'https' : 'http'}://${host.node.address}`;
  const problems = [
    ...(await checkDirectories(joiner)),
    ...(await checkListenUrls(joiner, 'peer', peer)),
    ...(await checkListenUrls(joiner, 'client', client)),
    ...(settings.peerTls ? await checkTlsFiles(joiner, 'peer-', peer) : []),
    ...(settings.tls ? await checkTlsFiles(joiner, '', undefined) : []),
  ];
  if (names.includes(memberNameOf(unit)))
    problems.push(['name', `unique in the cluster, for example ${host.node.id}`]);
  if (settingOf(unit, 'initial-advertise-peer-urls') !== peer)
    problems.push(['initial-advertise-peer-urls', peer]);
  // The node must not advertise another node's client address.
  const others = cluster.nodes.filter(({ id }) => id !== host.node.id).map(({ address }) => address);
  const advertised = settingOf(unit, 'advertise-client-urls').split(',');
  if (advertised.some((url) => others.includes(withoutScheme(url))))
    problems.push(['advertise-client-urls', client]);
  const remedy = `Correct the etcd configuration of ${host.node.id} or the cluster file. If you edit the systemd unit, run systemctl daemon-reload. Do not start the node yourself.`;
  const obstacles: Obstacle[] = problems.map(([name, needed, specificRemedy]) => ({
    code: 'JOINER_SETTINGS',
    node: host.node.id,
    remedy: specificRemedy ?? remedy,
    message: `etcd setting ${name} on ${host.node.id} is ${settingOf(unit, name) || 'not set'}, but must be ${needed}`,
  }));
  // Let the unit's own binary validate the settings in a dry run. `artifact` (its directory) is empty,
  // because `program` is used as the unit specifies it.
  const command = { artifact: '', executable: unit.program, args: [] };
  const rejection = await whyConfigRejected(host, command, unit, ctx);
  if (rejection !== undefined) {
    const message = `etcd rejects the configuration of ${host.node.id}: ${rejection}`;
    obstacles.push({ code: 'JOINER_SETTINGS', node: host.node.id, message, remedy });
  }
  return [...obstacles, ...forceNewClusterObstacles(host.node, unit)];
}

/** `arg` becomes `$1`. */
const testOnHost = async ({ host, ctx }: Joiner, test: string, arg: string): Promise<boolean> =>
  (await runOnHost(host, ['sh', '-uc', `if ${test}; then echo yes; fi`, 'sh', arg], ctx)) !== '';

/**
 * Requires `data-dir` to be an absolute path that resolves to the declared directory. The directory must be
 * writable or, if it does not exist, have a writable parent (`${1%/*}/`).
 */
async function checkDirectories(joiner: Joiner): Promise<Problem[]> {
  const { host, node, unit, ctx } = joiner;
  const declared = DataDirectory.parse(node.host) ?? '';
  const configured = settingOf(unit, 'data-dir');
  const realPath = (path: string) => runOnHost(host, ['readlink', '-m', path], ctx);
  const problems: Problem[] = [];
  if (!configured.startsWith('/') || (await realPath(configured)) !== (await realPath(declared)))
    problems.push(['data-dir', declared]);
  else if (!(await testOnHost(joiner, '[ -w "$1" ] || { [ ! -e "$1" ] && [ -w "${1%/*}/" ]; }', declared))) {
    const user = (await runOnHost(host, ['id', '-un'], ctx)).trim();
    const remedy = `Run as root on the host: install -d -o ${user} -m 700 ${declared}`;
    problems.push(['data-dir', `a directory that user ${user} can write to`, remedy]);
  }
  if (settingOf(unit, 'wal-dir') !== '')
    problems.push(['wal-dir', 'unset, because rollgate requires the WAL to be inside the data directory']);
  return problems;
}

/** Checks that etcd can bind to its listen URLs, and that one of them accepts connections to `url`. */
async function checkListenUrls(joiner: Joiner, kind: 'peer' | 'client', url: string): Promise<Problem[]> {
  const name = `listen-${kind}-urls`;
  const wanted = new URL(url);
  const configured = settingOf(joiner.unit, name) || `http://localhost:${kind === 'peer' ? 2380 : 2379}`;
  const urls = [configured, settingOf(joiner.unit, `listen-${kind}-http-urls`)]
    .join()
    .split(',')
    .filter((u) => URL.canParse(u))
    .map((u) => new URL(u));
  for (const { hostname } of urls) {
    if (!isIPv4(hostname) || hostname === '0.0.0.0' || isLoopback(hostname)) continue;
    // fib_trie lists the host's IPv4 addresses. A foreign address usually means that the configuration was
    // copied from another member.
    if (
      await testOnHost(joiner, '[ -r /proc/net/fib_trie ] && ! grep -qwF "$1" /proc/net/fib_trie', hostname)
    )
      return [[name, `a local address (${hostname} is not assigned to this host)`]];
  }
  const accepts = ({ protocol, port, hostname }: URL): boolean =>
    protocol === wanted.protocol &&
    port === wanted.port &&
    (!isLoopback(hostname) || isLoopback(wanted.hostname));
  return urls.some(accepts) ? [] : [[name, `a URL that accepts connections to ${url}`]];
}

/**
 * Checks that the TLS files are readable and that the certificate has not expired. If `url` is given, the
 * certificate must also be valid for its host.
 */
async function checkTlsFiles(
  joiner: Joiner,
  prefix: '' | 'peer-',
  url: string | undefined,
): Promise<Problem[]> {
  const { host, unit, ctx } = joiner;
  const cert = `${prefix}cert-file`;
  // With auto-tls (`1`, `t` or `true`), etcd generates its own certificate.
  if (settingOf(unit, cert) === '' && /^[1tT]/.test(settingOf(unit, `${prefix}auto-tls`))) return [];
  const problems: Problem[] = [];
  const ca = `${prefix}trusted-ca-file`;
  for (const name of [cert, `${prefix}key-file`, ...(settingOf(unit, ca) === '' ? [] : [ca])]) {
    if (!(await testOnHost(joiner, '[ -r "$1" ]', settingOf(unit, name))))
      problems.push([name, 'the absolute path of a file that the etcd user can read']);
  }
  if (problems.length > 0) return problems;
  // Read only the certificate. The file may also contain the private key, which must not leave the host.
  const certOnly = '/BEGIN CERTIFICATE/,/END CERTIFICATE/p';
  const x509 = new X509Certificate(
    await runOnHost(host, ['sed', '-n', certOnly, settingOf(unit, cert)], ctx),
  );
  if (Date.parse(x509.validTo) < Date.now())
    return [[cert, `a valid certificate (this one expired on ${x509.validTo})`]];
  if (url === undefined) return [];
  const name = new URL(url).hostname.replace(/[[\]]/g, '');
  const match = isIP(name) === 0 ? x509.checkHost(name) : x509.checkIP(name);
  return match === undefined ? [[cert, `a certificate for ${name}`]] : [];
}
