import { parseDocument } from 'yaml';
import { z } from 'zod';
import { type ClusterSpec, type NextStart, type Obstacle, RollgateError } from '../../../../core/index.js';
import { loginObstacles } from '../clone/login.js';
import {
  isBelow,
  type HostContext,
  createHostContext,
  runChecked,
  realPath,
  runUnchecked,
  readHostText,
  summarizeStderr,
} from '../clone/host-context.js';
import type { Member, Members } from '../clone/members.js';
import { findMatchingBinDir, softwareObstacles } from '../clone/prerequisites.js';
import { readServerFile } from '../growth/configuration.js';
import { hostRuleObstacles } from '../growth/host-rules.js';
import type { GrowthDependencies } from '../growth/joiner.js';
import type { Conninfo } from '../server/conninfo.js';
import type { Script } from '../server/job.js';
import { settingsOf } from '../server/sessions.js';

/**
 * Prints a configuration file, or a directory's YAML files separated by NUL. Later files take precedence.
 * https://patroni.readthedocs.io/en/latest/patroni_configuration.html
 */
const readFiles = `[ -d "$1" ] || exec cat "$1"
for file in "$1"/*; do case $file in *.yml | *.yaml) cat "$file" && printf '\\0' || exit ;; esac; done`;

const Section = z.record(z.string(), z.unknown());
const valueAt = (document: unknown, path: string): unknown =>
  path.split('.').reduce((section, key) => Section.safeParse(section).data?.[key], document);

/**
 * The configuration with which a node's service would start Patroni. It contains passwords, so never log it
 * or return it from an activity.
 */
export interface PatroniConfig {
  readonly executable: string;
  readonly file: string | undefined;
  readonly env: NextStart['env'];
  value(path: string): unknown;
  /**
   * Returns a scalar setting by its dotted path. Unlike `value`, it lets environment variables override the
   * files. https://patroni.readthedocs.io/en/latest/ENVIRONMENT.html
   */
  setting(path: string): string | undefined;
}

export const patronictl = ({ executable, file, env }: PatroniConfig, ...args: readonly string[]): Script => ({
  script: 'ctl=$1ctl; shift; [ -x "$ctl" ] || ctl=patronictl; "$ctl" "$@"',
  args: [executable, ...(file === undefined ? [] : ['-c', file]), ...args],
  env,
});

/** A failure includes only the last line of the error, because the others may quote passwords. */
export async function listMembers(node: HostContext, config: PatroniConfig) {
  const { code, stdout, stderr } = await runUnchecked(node, patronictl(config, 'list', '--extended'));
  const reason = summarizeStderr(stderr.trim().split('\n').at(-1) ?? '') || 'no output';
  return { stdout, failure: code === 0 ? undefined : `patronictl list failed: ${reason}` };
}

export function binDirectories(config: PatroniConfig): string[] {
  const configured = config.setting('postgresql.bin_dir');
  return configured ? [configured] : (config.env['PATH'] ?? '').split(':');
}

/**
 * Reads the configuration from a service's start command. Returns `undefined` if the command does not run
 * Patroni.
 */
async function readPatroniConfig(
  node: HostContext,
  { command, env }: NextStart,
): Promise<PatroniConfig | undefined> {
  const index = command.findIndex((arg) => /(^|\/)patroni$/.test(arg));
  const [executable, file] = index < 0 ? [] : command.slice(index);
  if (executable === undefined) return undefined;
  const texts =
    file === undefined
      ? (env['PATRONI_CONFIGURATION'] ?? '')
      : await runChecked(node, `read ${file}`, { script: readFiles, args: [file] });
  // Syntax errors are ignored here, because `patronictl` reports them.
  const documents = texts.split('\0').map((text): unknown => parseDocument(text, { merge: true }).toJS());
  const value = (path: string): unknown =>
    documents.map((d) => valueAt(d, path)).findLast((entry) => entry !== undefined);
  const setting = (path: string): string | undefined => {
    // For example, `postgresql.authentication.replication.username` is `PATRONI_REPLICATION_USERNAME`.
    const entry =
      env[`PATRONI_${path.replace('postgresql.authentication.', '').replaceAll('.', '_').toUpperCase()}`] ??
      value(path);
    return typeof entry === 'string' || typeof entry === 'number' ? String(entry) : undefined;
  };
  return { executable, file, env, value, setting };
}

export async function requirePatroniConfig(node: HostContext): Promise<PatroniConfig> {
  const next = await node.host.lifecycle.nextStart?.(node.ctx);
  const config = next && (await readPatroniConfig(node, next));
  if (config) return config;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not find a patroni command in the service definition of ${node.id}`,
    'Run patroni directly from a systemd unit, with configuration files that the PostgreSQL system user can read.',
  );
}

export interface ExistingCluster extends Members {
  readonly scope: string;
  /** Patroni's dynamic configuration. */
  readonly shared: unknown;
}

/**
 * Checks that Patroni, started on an empty data directory, would join this cluster as the expected member.
 * With a different scope, namespace or DCS, it would bootstrap a new cluster whose primary could receive
 * traffic from the load balancer. See `bootstrap` in
 * https://github.com/patroni/patroni/blob/v4.1.4/patroni/ha.py
 */
export async function joinerObstacles(
  deps: GrowthDependencies,
  cluster: ClusterSpec,
  node: HostContext,
  existing: ExistingCluster,
): Promise<Obstacle[]> {
  const { id, host, ctx } = node;
  const unverified = (reason: string): Obstacle => ({
    code: 'PATRONI_JOINER_UNTRIED',
    node: id,
    acceptAs: 'patroni-untried',
    message: `could not verify that Patroni on ${id} would join this cluster instead of bootstrapping a new one: ${reason}`,
    remedy:
      'Run patroni directly from a systemd unit, with configuration files that the PostgreSQL system user can read. Alternatively, check the scope, name, namespace and DCS settings manually.',
  });
  const next = await host.lifecycle.nextStart?.(ctx);
  const config = next && (await readPatroniConfig(node, next));
  if (!config) return [unverified('no patroni command was found in the service definition')];
  const mismatches = await clusterMismatches(cluster, node, config, existing);
  const remedy = `Correct ${config.file ?? 'the Patroni environment variables'} on ${id}, or correct the cluster file.`;
  const message = `the Patroni configuration on ${id} does not match this cluster: ${mismatches.join('; ')}`;
  const obstacles: Obstacle[] =
    mismatches.length > 0
      ? [{ code: 'PATRONI_JOINER', node: id, remedy, message }]
      : await serverObstacles(deps, cluster, node, config, existing);
  // An unreadable file could override any setting, so the findings are then reported as unverified.
  if (next.unread.length === 0) return obstacles;
  const reasons = [
    `could not read ${next.unread.map((u) => u.path).join(', ')}`,
    ...obstacles.map((o) => `based on the configuration files that could be read, ${o.message}`),
  ];
  return [unverified(reasons.join('; '))];
}

/** Describes each difference between a node's Patroni configuration and the cluster file. */
export async function configMismatches(
  cluster: ClusterSpec,
  node: HostContext,
  config: PatroniConfig,
  scope: string,
): Promise<string[]> {
  const { id, spec, dataDir } = node;
  const { addresses, port } = settingsOf(cluster).patroni;
  const directory = config.setting('postgresql.data_dir');
  const address = config.setting('postgresql.connect_address') ?? config.setting('postgresql.listen');
  const compared: (readonly [string, string | undefined, string])[] = [
    ['scope', config.setting('scope'), scope],
    ['name', config.setting('name'), id],
    ['postgresql.data_dir', directory && (await realPath(node, directory)), await realPath(node, dataDir)],
    ['postgresql.connect_address', address?.replace(/^[^:]+$/, '$&:5432'), spec.address],
  ];
  // `patroni.port` does not apply to a node with its own entry in `patroni.addresses`.
  if (!(id in addresses))
    compared.push([
      'the port in restapi.listen',
      config.setting('restapi.listen')?.split(':').at(-1),
      String(port),
    ]);
  return compared.flatMap(([name, actual, expected]) =>
    actual === expected ? [] : [`${name} is ${actual ?? 'not set'} (expected ${expected})`],
  );
}

async function clusterMismatches(
  cluster: ClusterSpec,
  node: HostContext,
  config: PatroniConfig,
  { scope, primary }: ExistingCluster,
): Promise<string[]> {
  const mismatches = await configMismatches(cluster, node, config, scope);
  if (mismatches.length > 0) return mismatches;
  const { stdout, failure } = await listMembers(node, config);
  if (failure !== undefined) return [failure];
  // The table heading contains the system identifier that the DCS stores for the scope.
  if (stdout.includes(`${primary.identity})`) && stdout.includes(` ${primary.node} `)) return [];
  return [
    `in the configured DCS and namespace, scope ${scope} is not the cluster that ${primary.node} belongs to (system identifier ${primary.identity})`,
  ];
}

const loginOptions = [
  'password',
  'sslmode',
  'sslcert',
  'sslkey',
  'sslrootcert',
  'sslcrl',
  'sslcrldir',
  'gssencmode',
  'channel_binding',
];

export function replicationLogin(config: PatroniConfig): Conninfo {
  const option = (name: string) => config.setting(`postgresql.authentication.replication.${name}`);
  const conninfo = new Map([['user', option('username') ?? '']]);
  for (const name of loginOptions) {
    const value = option(name);
    if (value !== undefined) conninfo.set(name, value);
  }
  return conninfo;
}

async function serverObstacles(
  { sessions, host }: GrowthDependencies,
  cluster: ClusterSpec,
  node: HostContext,
  config: PatroniConfig,
  { primary, replicas, shared }: ExistingCluster,
): Promise<Obstacle[]> {
  const bin = await findMatchingBinDir(node, primary, binDirectories(config));
  if (typeof bin !== 'string') return [bin];
  const conninfo = replicationLogin(config);
  const replicator = conninfo.get('user') ?? '';
  const rules = {
    ...(await readHbaRules(node, primary, config, shared)),
    replicator,
    hasTls: primary.settings['ssl'] === 'on',
  };
  const source = createHostContext(host(primary.spec), node.ctx);
  return [
    ...(await softwareObstacles(node, source, primary, { bin, settings: primary.settings })),
    ...(await hostRuleObstacles(cluster, primary, node.spec, rules)),
    ...(await loginObstacles(sessions, node, { bin, conninfo, env: config.env }, [primary, ...replicas])),
  ];
}

/**
 * Returns the node's future `pg_hba.conf` rules and their location. Patroni writes the file if its local or
 * dynamic configuration has rules. Otherwise, the file comes from the host or the base backup.
 */
async function readHbaRules(node: HostContext, primary: Member, config: PatroniConfig, shared: unknown) {
  const key = 'postgresql.pg_hba';
  const lines = z.array(z.string()).safeParse(config.value(key) ?? valueAt(shared, key)).data;
  if (lines) return { text: lines.join('\n'), place: `${key} in the Patroni configuration` };
  const { hba_file: path = '', data_directory: data = '' } = primary.settings;
  const local = isBelow(data, path) ? '' : await readHostText(node, path);
  if (local !== '') return { text: local, place: `${path} on ${node.id}` };
  return { text: await readServerFile(primary, path), place: `${path} on ${primary.node}` };
}
