import { X509Certificate } from 'node:crypto';
import { isIP, isIPv4 } from 'node:net';
import type { ClusterSpec, EffectContext, NodeHost, NodeSpec, Obstacle } from '../../../core/index.js';
import { DataDirectory } from '../../data-directory.js';
import { settingsOf } from '../client.js';
import { isLoopback } from '../discover.js';
import { peerUrl } from '../launch.js';
import { withoutScheme } from '../member-list.js';
import { founderOf } from '../next-version/next-version.js';
import { settingsRefused } from '../next-version/settings-refused.js';
import { textOf } from '../process.js';
import { memberNameOf, settingOf, type UnitStart, unitStartOf } from './unit-settings.js';

interface Joiner {
  readonly host: NodeHost;
  readonly cluster: ClusterSpec;
  readonly node: NodeSpec;
  readonly unit: UnitStart;
  readonly ctx: EffectContext;
}

/** A setting, what it has to be, and what to do if not the setting is to change. */
type Wrong = readonly [name: string, needed: string, remedy?: string];

/**
 * Whether the unit of a node starts the member that the cluster file says. Changes nothing.
 * @param names those that other members have
 * @throws what {@link unitStartOf} throws
 */
export async function unitObstacles(
  host: NodeHost,
  cluster: ClusterSpec,
  names: readonly string[],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const unit = await unitStartOf(host, ctx);
  const joiner = { host, cluster, node: host.node, unit, ctx };
  const settings = settingsOf(cluster);
  const peer = peerUrl(settings, host.node.id);
  const client = `${settings.tls ? 'https' : 'http'}://${host.node.address}`;
  const wrong = [
    ...(await placesOf(joiner)),
    ...(await listensAt(joiner, 'peer', peer)),
    ...(await listensAt(joiner, 'client', client)),
    ...(settings.peerTls ? await filesOfTls(joiner, 'peer-', peer) : []),
    ...(settings.tls ? await filesOfTls(joiner, '', undefined) : []),
  ];
  if (names.includes(memberNameOf(unit)))
    wrong.push(['name', `unique in the cluster, for example ${host.node.id}`]);
  if (settingOf(unit, 'initial-advertise-peer-urls') !== peer)
    wrong.push(['initial-advertise-peer-urls', peer]);
  const others = cluster.nodes.filter(({ id }) => id !== host.node.id).map(({ address }) => address);
  if (
    settingOf(unit, 'advertise-client-urls')
      .split(',')
      .some((url) => others.includes(withoutScheme(url)))
  )
    wrong.push(['advertise-client-urls', client]);
  const remedy = `Correct the etcd configuration of ${host.node.id} or the cluster file. If you edit the systemd unit, run systemctl daemon-reload. Do not start the node yourself.`;
  const found: Obstacle[] = wrong.map(([name, needed, own]) => ({
    code: 'JOINER_SETTINGS',
    node: host.node.id,
    remedy: own ?? remedy,
    message: `etcd setting ${name} on ${host.node.id} is ${settingOf(unit, name) || 'not set'}, but must be ${needed}`,
  }));
  const refused = await settingsRefused(
    host,
    { artifact: '', executable: unit.program, args: [] },
    unit,
    ctx,
  );
  if (refused !== undefined) {
    const message = `etcd rejects the configuration of ${host.node.id}: ${refused}`;
    found.push({ code: 'JOINER_SETTINGS', node: host.node.id, message, remedy });
  }
  return [...found, ...founderOf(host.node, unit)];
}

const holds = async ({ host, ctx }: Joiner, test: string, word: string): Promise<boolean> =>
  (await textOf(host, ['sh', '-c', `if ${test}; then echo yes; fi`, 'sh', word], ctx)) !== '';

async function placesOf(joiner: Joiner): Promise<Wrong[]> {
  const { host, node, unit, ctx } = joiner;
  const declared = DataDirectory.parse(node.host) ?? '';
  const given = settingOf(unit, 'data-dir');
  const real = (path: string) => textOf(host, ['readlink', '-m', path], ctx);
  const wrong: Wrong[] = [];
  if (!given.startsWith('/') || (await real(given)) !== (await real(declared)))
    wrong.push(['data-dir', declared]);
  else if (!(await holds(joiner, '[ -w "$1" ] || { [ ! -e "$1" ] && [ -w "${1%/*}/" ]; }', declared))) {
    const user = (await textOf(host, ['id', '-un'], ctx)).trim();
    const remedy = `Run as root on the host: install -d -o ${user} -m 700 ${declared}`;
    wrong.push(['data-dir', `a directory that user ${user} can write to`, remedy]);
  }
  if (settingOf(unit, 'wal-dir') !== '')
    wrong.push(['wal-dir', 'unset, because rollgate requires the WAL to be inside the data directory']);
  return wrong;
}

async function listensAt(joiner: Joiner, side: 'peer' | 'client', url: string): Promise<Wrong[]> {
  const name = `listen-${side}-urls`;
  const wanted = new URL(url);
  const given = settingOf(joiner.unit, name) || `http://localhost:${side === 'peer' ? 2380 : 2379}`;
  const urls = [given, settingOf(joiner.unit, `listen-${side}-http-urls`)]
    .join()
    .split(',')
    .filter((u) => URL.canParse(u))
    .map((u) => new URL(u));
  for (const { hostname } of urls) {
    if (!isIPv4(hostname) || hostname === '0.0.0.0' || isLoopback(hostname)) continue;
    // A file that was copied from another member.
    if (await holds(joiner, '[ -r /proc/net/fib_trie ] && ! grep -qwF "$1" /proc/net/fib_trie', hostname))
      return [[name, `a local address (${hostname} is not assigned to this host)`]];
  }
  const fits = ({ protocol, port, hostname }: URL): boolean =>
    protocol === wanted.protocol &&
    port === wanted.port &&
    (!isLoopback(hostname) || isLoopback(wanted.hostname));
  return urls.some(fits) ? [] : [[name, `a URL that accepts connections to ${url}`]];
}

/** @param url whose host the certificate has to name */
async function filesOfTls(joiner: Joiner, side: '' | 'peer-', url: string | undefined): Promise<Wrong[]> {
  const { host, unit, ctx } = joiner;
  const cert = `${side}cert-file`;
  if (settingOf(unit, cert) === '' && /^[1tT]/.test(settingOf(unit, `${side}auto-tls`))) return [];
  const wrong: Wrong[] = [];
  const ca = `${side}trusted-ca-file`;
  for (const name of [cert, `${side}key-file`, ...(settingOf(unit, ca) === '' ? [] : [ca])]) {
    if (!(await holds(joiner, '[ -r "$1" ]', settingOf(unit, name))))
      wrong.push([name, 'the absolute path of a file that the etcd user can read']);
  }
  if (wrong.length > 0) return wrong;
  // The same file may hold the key, which stays on its machine.
  const part = '/BEGIN CERTIFICATE/,/END CERTIFICATE/p';
  const shown = new X509Certificate(await textOf(host, ['sed', '-n', part, settingOf(unit, cert)], ctx));
  if (Date.parse(shown.validTo) < Date.now())
    return [[cert, `a valid certificate (this one expired on ${shown.validTo})`]];
  if (url === undefined) return [];
  const name = new URL(url).hostname.replace(/[[\]]/g, '');
  const named = isIP(name) === 0 ? shown.checkHost(name) : shown.checkIP(name);
  return named === undefined ? [[cert, `a certificate for ${name}`]] : [];
}
