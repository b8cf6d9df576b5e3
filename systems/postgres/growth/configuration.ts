import { relative, resolve } from 'node:path';
import { type ClusterSpec, listed, type NextStart, type Obstacle } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { failing, isBelow, linesOf, type Machine, outputOf, realPath, textOf } from '../clone/machine.js';
import { entriesOf, type Member } from '../clone/members.js';
import { hotStandbyLimits, type Settings, settingsText, waitsForStandbys } from '../clone/settings.js';
import { endpointOf } from '../server/conninfo.js';
import { scalar } from '../server/query.js';
import { settingsOf } from '../server/sessions.js';
import { settingBelow } from '../server/system-setting.js';
import { autoConf, readSetting } from '../upgrade/auto-conf.js';
import { recoveryTargets } from '../upgrade/replica.js';
import { addressOf, type HostRules, isLoopback } from './host-rules.js';

const atRest = program(import.meta.url, './settings.sh');

/** Any node may be the primary of any other: https://www.postgresql.org/docs/17/hot-standby.html#HOT-STANDBY-ADMIN */
const alike = [...hotStandbyLimits, 'wal_level'];
const tlsFiles = ['ssl_cert_file', 'ssl_key_file', 'ssl_ca_file'];
const asked = [
  ...alike,
  ...tlsFiles,
  ...Object.keys(recoveryTargets),
  'data_directory',
  'hba_file',
  'port',
  'listen_addresses',
  'cluster_name',
  'ssl',
  'hot_standby',
  'max_replication_slots',
  'primary_conninfo',
  'primary_slot_name',
  'shared_preload_libraries',
  'synchronous_commit',
  'recovery_min_apply_delay',
];

/** What a node that joins will start with, but for whom it follows. */
export interface Configuration {
  /** Its own postgresql.conf; `undefined`: it gets that of the primary. */
  readonly file: string | undefined;
  readonly settings: Settings;
  /** The text of its postgresql.auto.conf. */
  readonly autoConf: string;
}

interface Found {
  readonly bin: string;
  /** See `Disks.own`. */
  readonly own: string;
  readonly next: NextStart | undefined;
  /** Whether `bin` is of a later major version, which gets only those settings of the primary that it knows. */
  readonly isLater?: true;
}

export const fileOn = async (member: Member, path: string): Promise<string> =>
  (await member.on((client) =>
    scalar<string | null>(client, 'SELECT pg_read_file($1, 0, 16777216, true)', [path]),
  )) ?? '';

/** A postgresql.conf that the command of a service names: https://manpages.debian.org/bookworm/postgresql-common/pg_ctlcluster.1.en.html */
function fileNamedBy(next: NextStart | undefined): string | undefined {
  const command = next?.command.join(' ') ?? '';
  const [, version, name = ''] = /pg_ctlcluster\b.*? (\d+)[-/ ](\S+) start/.exec(command) ?? [];
  return version === undefined
    ? /config[-_]file=([^\s"']+)/.exec(command)?.[1]
    : `/etc/postgresql/${version}/${name}/postgresql.conf`;
}

/** Returns the service's postgresql.conf if it is outside the data directory, where a base backup does not replace it. */
export function externalConfigFile({ dataDir }: Machine, next: NextStart | undefined): string | undefined {
  const file = fileNamedBy(next);
  return file === undefined || isBelow(dataDir, file) ? undefined : file;
}

/** @throws SYSTEM_REFUSED when its files cannot be read */
export async function configurationOf(
  machine: Machine,
  primary: Member,
  { bin, own, next, isLater }: Found,
): Promise<Configuration> {
  const { config_file: theirs = '', data_directory: theirData = '' } = primary.settings;
  const [inside, ownAuto] = [`${own}/postgresql.conf`, `${own}/${autoConf}`];
  const absent = await failing(machine, '[ -e "$each" ]', [inside, ownAuto]);
  const outside = externalConfigFile(machine, next);
  const likeTheirs = isBelow(theirData, theirs) ? undefined : theirs;
  const file = outside ?? (absent.includes(inside) ? likeTheirs : inside);
  const isCopied = file === undefined || absent.includes(ownAuto);
  const written = isCopied ? await fileOn(primary, autoConf) : await textOf(machine, ownAuto);
  const text = isLater ? await knownTo(machine, bin, written) : written;

  const settings =
    file === undefined ? await copied(primary, text) : await settingsAtRest(machine, bin, file, text);
  const isInherited = (name: string): boolean =>
    readSetting(text, name) === undefined ? file === undefined : isCopied;
  const changes = [
    ...Object.entries(adapted(machine, primary)).filter(([name]) => isInherited(name)),
    ...Object.entries(recoveryTargets),
  ].filter(([name, value]) => settings[name] !== value);
  return {
    file,
    settings: { ...settings, ...Object.fromEntries(changes) },
    autoConf: settingsText(Object.fromEntries(changes), text),
  };
}

/** A postgresql.auto.conf without the settings that those programs have not. One of an extension has a dot, and is never refused. */
async function knownTo(machine: Machine, bin: string, text: string): Promise<string> {
  const nameOf = (line: string): string | undefined => /^\s*(\w+)[\s=]/.exec(line)?.[1];
  const lines = text.split('\n');
  const script = `program=$1; shift
for name; do ! LC_ALL=C "$program" -C "$name" -D /dev/null --config_file=/dev/null 2>&1 | grep -q 'unrecognized configuration' || echo "$name"; done`;
  const args = [`${bin}/postgres`, ...lines.flatMap((line) => nameOf(line) ?? [])];
  const unknown = linesOf(
    await outputOf(machine, 'check which settings the postgres binary supports', { script, args }),
  );
  return lines.filter((line) => !unknown.includes(nameOf(line) ?? '')).join('\n');
}

/** The files of the primary may say more by now than it has read when it was started. */
async function copied(primary: Member, auto: string): Promise<Settings> {
  const settings = { ...primary.settings };
  for (const name of Object.keys(recoveryTargets)) {
    const below = await primary.on((client) => settingBelow(client, name));
    settings[name] = readSetting(auto, name) ?? below ?? settings[name] ?? '';
  }
  return settings;
}

/** @param input its postgresql.auto.conf */
export async function settingsAtRest(
  machine: Machine,
  bin: string,
  file: string,
  input: string,
  names: readonly string[] = asked,
): Promise<Settings> {
  const said = await outputOf(machine, `read ${file}`, {
    script: atRest,
    args: [`${bin}/postgres`, file, ...names],
    input,
  });
  const values = said.split('\n');
  return Object.fromEntries(names.map((name, at) => [name, values[at] ?? '']));
}

const isAny = (address: string): boolean => ['*', '0.0.0.0', '::'].includes(address);

/** What a node has in place of those settings of the primary that are about the primary itself. */
export function adapted({ id, spec }: Machine, { node, spec: theirs, settings }: Member): Settings {
  const [own, other] = [endpointOf(spec), endpointOf(theirs)];
  const addresses = entriesOf(settings['listen_addresses']);
  const kept = isLoopback(own.host) ? [] : addresses.filter(isLoopback);
  return {
    primary_conninfo: '',
    primary_slot_name: '',
    ...(own.port !== other.port && { port: String(own.port) }),
    ...(own.host !== other.host &&
      !addresses.some(isAny) && { listen_addresses: [...kept, own.host].join(',') }),
    ...(settings['cluster_name'] === node && { cluster_name: id }),
  };
}

/** A base backup brings what lies in the data directory, and nothing else. */
export async function hostRulesOf(
  machine: Machine,
  primary: Member,
  { file, settings }: Configuration,
  own: string,
): Promise<Omit<HostRules, 'replicator'>> {
  const { hba_file: path = '', ssl } = settings;
  const hasTls = ssl === 'on';
  if (file === undefined && isBelow(primary.settings['data_directory'] ?? '', path)) {
    return {
      hasTls,
      text: await fileOn(primary, path),
      place: `${path} on ${primary.node} (which the base backup copies)`,
    };
  }
  const now = isBelow(machine.dataDir, path) ? resolve(own, relative(machine.dataDir, path)) : path;
  return { hasTls, text: await textOf(machine, now), place: `${now} on ${machine.id}` };
}

/** Whether the node would start on its copy, answer at its address, and could lead. */
export async function configurationObstacles(
  cluster: ClusterSpec,
  machine: Machine,
  primary: Member,
  configuration: Configuration,
  found: Found,
): Promise<Obstacle[]> {
  const { id } = machine;
  const { file, settings } = configuration;
  const obstacles: Obstacle[] = [];
  const add = (message: string, remedy: string): void =>
    void obstacles.push({ code: 'PG_JOINER_SETTINGS', node: id, message, remedy });
  const wanted = Object.entries(await wantedSettings(cluster, machine, primary, settings, found.next)).filter(
    ([name, value]) => settings[name] !== value && !primary.onCommandLine.includes(name),
  );
  const theirData = primary.settings['data_directory'] ?? '';
  const files = [
    ...(file === undefined ? primary.files : []),
    ...(settings['ssl'] === 'on' ? tlsFiles.map((name) => settings[name] ?? '') : []),
  ];
  const unread = await failing(
    machine,
    '[ -r "$each" ]',
    files.filter((f) => f.startsWith('/') && !isBelow(theirData, f) && !isBelow(machine.dataDir, f)),
  );
  const elsewhere = await otherDirectory(machine, primary, configuration, found);
  const place =
    file === undefined
      ? `the configuration of ${primary.node} (which the base backup copies)`
      : `${file} on ${id}`;
  if (wanted.length > 0)
    add(
      `${id} would start with settings that are unsuitable for a replica of ${primary.node}: ${wanted.map(([name]) => `${name} = '${settings[name] ?? ''}'`).join(', ')}`,
      `In ${place}, set ${wanted.map(([name, value]) => `${name} = '${value}'`).join(', ')}.`,
    );
  if (unread.length > 0)
    add(
      `${id} cannot start without ${listed(unread)}, which a base backup does not include`,
      `Copy the missing files to the host of ${id}, and make them readable by the PostgreSQL system user.`,
    );
  if (elsewhere !== undefined)
    add(
      `${id} would start with the data directory ${elsewhere}, but the cluster file specifies ${machine.dataDir}`,
      `Make the paths match by correcting one of these: host.dataDir in the cluster file, the service definition on ${id}, or data_directory in ${place}.`,
    );
  if (found.next?.command.length === 0)
    add(
      `the systemd unit of ${id} does not exist or has no start command`,
      `Correct host.service for ${id} in the cluster file.`,
    );
  return obstacles;
}

async function wantedSettings(
  cluster: ClusterSpec,
  { spec }: Machine,
  primary: Member,
  settings: Settings,
  next: NextStart | undefined,
): Promise<Settings> {
  const { host, port } = endpointOf(spec);
  const listens = async (on: Settings, at: string): Promise<boolean> => {
    const addresses = entriesOf(on['listen_addresses']);
    if (addresses.some((one) => isAny(one) || (isLoopback(one) && isLoopback(at)))) return true;
    return (await Promise.all(addresses.map(addressOf))).includes(await addressOf(at));
  };
  const theirs = endpointOf(primary.spec);
  // Where an address is translated on the way to the primary, nothing follows from that of the node.
  const isDirect =
    primary.settings['port'] === String(theirs.port) && (await listens(primary.settings, theirs.host));
  const hasMore = (name: string): boolean =>
    spec.promote === 'never' && Number(settings[name]) > Number(primary.settings[name]);
  const slots = cluster.nodes.length - 1;
  return {
    ...Object.fromEntries(
      alike.filter((name) => !hasMore(name)).map((name) => [name, primary.settings[name] ?? '']),
    ),
    // One that applies with a delay would never be seen to have caught up.
    hot_standby: 'on',
    recovery_min_apply_delay: '0',
    ...(isDirect && next?.env['PGPORT'] !== String(port) && { port: String(port) }),
    ...(isDirect && !(await listens(settings, host)) && { listen_addresses: `localhost,${host}` }),
    ...(settingsOf(cluster).tls && { ssl: 'on' }),
    ...(waitsForStandbys(primary.settings) && !waitsForStandbys(settings) && { synchronous_commit: 'on' }),
    ...(Number(settings['max_replication_slots']) < slots && { max_replication_slots: String(slots) }),
  };
}

/** The data directory that configuration or service name, where that is not the node's. */
async function otherDirectory(
  machine: Machine,
  primary: Member,
  { file, settings }: Configuration,
  { next }: Found,
): Promise<string | undefined> {
  const written =
    file === undefined
      ? await primary.on((client) => settingBelow(client, 'data_directory'))
      : settings['data_directory'];
  // The server answers with the directory of the file where that names none.
  const isNamed = written !== undefined && (file === undefined || written !== resolve(file, '..'));
  const used = isNamed ? written : / -D ?(\/\S+)/.exec(next?.command.join(' ') ?? '')?.[1];
  if (used === undefined || used === machine.dataDir) return undefined;
  return (await realPath(machine, used)) === (await realPath(machine, machine.dataDir)) ? undefined : used;
}
