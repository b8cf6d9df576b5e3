import { parseDocument } from 'yaml';
import { z } from 'zod';
import type { ClusterSpec, NextStart, Obstacle } from '../../../core/index.js';
import { loginObstacles } from '../clone/login.js';
import {
  isBelow,
  type Machine,
  machineOf,
  outputOf,
  realPath,
  runOn,
  textOf,
  wordsOf,
} from '../clone/machine.js';
import type { Member, Members } from '../clone/members.js';
import { findPrograms, softwareObstacles } from '../clone/prerequisites.js';
import { fileOn } from '../growth/configuration.js';
import { hostRuleObstacles } from '../growth/host-rules.js';
import type { GrowthDependencies } from '../growth/joiner.js';
import type { Conninfo } from '../server/conninfo.js';
import type { Script } from '../server/job.js';
import { settingsOf } from '../server/sessions.js';

/** One file, or those of a directory, of which later ones count: https://patroni.readthedocs.io/en/latest/patroni_configuration.html */
const readFiles = `[ -d "$1" ] || exec cat "$1"
for file in "$1"/*; do case $file in *.yml | *.yaml) cat "$file" && printf '\\0' || exit ;; esac; done`;

const Section = z.record(z.string(), z.unknown());
const valueAt = (document: unknown, path: string): unknown =>
  path.split('.').reduce((at, key) => Section.safeParse(at).data?.[key], document);

/** What the unit of a node would give its Patroni. It holds passwords: never log or return it. */
export interface Given {
  readonly program: string;
  readonly file: string | undefined;
  readonly env: NextStart['env'];
  value(path: string): unknown;
  /** The environment counts first: https://patroni.readthedocs.io/en/latest/ENVIRONMENT.html */
  word(path: string): string | undefined;
}

/** patronictl, as that Patroni would have it. */
export const ctl = ({ program, file, env }: Given, ...words: readonly string[]): Script => ({
  script: 'ctl=$1ctl; shift; [ -x "$ctl" ] || ctl=patronictl; "$ctl" "$@"',
  args: [program, ...(file === undefined ? [] : ['-c', file]), ...words],
  env,
});

/** Runs `patronictl list`. A failure includes only the last line of the error, because the others may quote passwords. */
export async function listMembers(machine: Machine, given: Given) {
  const { code, stdout, stderr } = await runOn(machine, ctl(given, 'list', '--extended'));
  const reason = wordsOf(stderr.trim().split('\n').at(-1) ?? '') || 'no output';
  return { stdout, failure: code === 0 ? undefined : `patronictl list failed: ${reason}` };
}

/** Returns the directories in which Patroni searches for the PostgreSQL binaries. */
export function binDirectories(given: Given): string[] {
  const configured = given.word('postgresql.bin_dir');
  return configured ? [configured] : (given.env['PATH'] ?? '').split(':');
}

export async function givenTo(machine: Machine, { command, env }: NextStart): Promise<Given | undefined> {
  const at = command.findIndex((word) => /(^|\/)patroni$/.test(word));
  const [program, file] = at < 0 ? [] : command.slice(at);
  if (program === undefined) return undefined;
  const texts =
    file === undefined
      ? (env['PATRONI_CONFIGURATION'] ?? '')
      : await outputOf(machine, `read ${file}`, { script: readFiles, args: [file] });
  // What is wrong with a file, patronictl says.
  const documents = texts.split('\0').map((text): unknown => parseDocument(text, { merge: true }).toJS());
  const value = (path: string): unknown =>
    documents.map((d) => valueAt(d, path)).findLast((found) => found !== undefined);
  const word = (path: string): string | undefined => {
    const found =
      env[`PATRONI_${path.replace('postgresql.authentication.', '').replaceAll('.', '_').toUpperCase()}`] ??
      value(path);
    return typeof found === 'string' || typeof found === 'number' ? String(found) : undefined;
  };
  return { program, file, env, value, word };
}

export interface Joined extends Members {
  readonly scope: string;
  /** What all members share. */
  readonly shared: unknown;
}

/**
 * Whether the Patroni of a node, started on an empty directory, would become this member of this cluster. With another scope,
 * namespace or store it makes a cluster of its own, whose primary a load balancer takes for ours:
 * https://github.com/patroni/patroni/blob/v4.1.4/patroni/ha.py (bootstrap)
 */
export async function joinerObstacles(
  deps: GrowthDependencies,
  cluster: ClusterSpec,
  machine: Machine,
  joined: Joined,
): Promise<Obstacle[]> {
  const { id, host, ctx } = machine;
  const untried = (why: string): Obstacle => ({
    code: 'PATRONI_JOINER_UNTRIED',
    node: id,
    acceptAs: 'patroni-untried',
    message: `could not verify that Patroni on ${id} would join this cluster instead of bootstrapping a new one: ${why}`,
    remedy:
      'Run patroni directly from a systemd unit, with configuration files that the PostgreSQL system user can read. Alternatively, check the scope, name, namespace and DCS settings manually.',
  });
  const next = await host.lifecycle.nextStart?.(ctx);
  const given = next && (await givenTo(machine, next));
  if (!given) return [untried('no patroni command was found in the service definition')];
  const wrong = await strangeness(cluster, machine, given, joined);
  const remedy = `Correct ${given.file ?? 'the Patroni environment variables'} on ${id}, or correct the cluster file.`;
  const message = `the Patroni configuration on ${id} does not match this cluster: ${wrong.join('; ')}`;
  const found =
    wrong.length > 0
      ? [{ code: 'PATRONI_JOINER', node: id, remedy, message }]
      : await serverObstacles(deps, cluster, machine, given, joined);
  if (next.unread.length === 0) return found;
  const reasons = [
    `could not read ${next.unread.map((u) => u.path).join(', ')}`,
    ...found.map((o) => `based on the configuration files that could be read, ${o.message}`),
  ];
  return [untried(reasons.join('; '))];
}

/** In what its Patroni is not the member that the cluster file names. */
export async function misfits(
  cluster: ClusterSpec,
  machine: Machine,
  given: Given,
  scope: string,
): Promise<string[]> {
  const { id, spec, dataDir } = machine;
  const { addresses, port } = settingsOf(cluster).patroni;
  const directory = given.word('postgresql.data_dir');
  const address = given.word('postgresql.connect_address') ?? given.word('postgresql.listen');
  const compared: (readonly [string, string | undefined, string])[] = [
    ['scope', given.word('scope'), scope],
    ['name', given.word('name'), id],
    [
      'postgresql.data_dir',
      directory && (await realPath(machine, directory)),
      await realPath(machine, dataDir),
    ],
    ['postgresql.connect_address', address?.replace(/^[^:]+$/, '$&:5432'), spec.address],
  ];
  if (!(id in addresses))
    compared.push([
      'the port in restapi.listen',
      given.word('restapi.listen')?.split(':').at(-1),
      String(port),
    ]);
  return compared.flatMap(([name, seen, needed]) =>
    seen === needed ? [] : [`${name} is ${seen ?? 'not set'} (expected ${needed})`],
  );
}

async function strangeness(
  cluster: ClusterSpec,
  machine: Machine,
  given: Given,
  { scope, primary }: Joined,
): Promise<string[]> {
  const wrong = await misfits(cluster, machine, given, scope);
  if (wrong.length > 0) return wrong;
  const { stdout, failure } = await listMembers(machine, given);
  if (failure !== undefined) return [failure];
  // The heading has the system identifier that the store knows for the scope.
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

export function replicationLogin(given: Given): Conninfo {
  const option = (name: string) => given.word(`postgresql.authentication.replication.${name}`);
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
  machine: Machine,
  given: Given,
  { primary, replicas, shared }: Joined,
): Promise<Obstacle[]> {
  const bin = await findPrograms(machine, primary, binDirectories(given));
  if (typeof bin !== 'string') return [bin];
  const conninfo = replicationLogin(given);
  const replicator = conninfo.get('user') ?? '';
  const rules = {
    ...(await hostRules(machine, primary, given, shared)),
    replicator,
    hasTls: primary.settings['ssl'] === 'on',
  };
  const source = machineOf(host(primary.spec), machine.ctx);
  return [
    ...(await softwareObstacles(machine, source, primary, { bin, settings: primary.settings })),
    ...(await hostRuleObstacles(cluster, primary, machine.spec, rules)),
    ...(await loginObstacles(sessions, machine, { bin, conninfo, env: given.env }, [primary, ...replicas])),
  ];
}

/** Patroni writes pg_hba.conf where it has rules, of the node or of all; else the file is what the copy or the machine has. */
async function hostRules(machine: Machine, primary: Member, given: Given, shared: unknown) {
  const key = 'postgresql.pg_hba';
  const lines = z.array(z.string()).safeParse(given.value(key) ?? valueAt(shared, key)).data;
  if (lines) return { text: lines.join('\n'), place: `${key} in the Patroni configuration` };
  const { hba_file: path = '', data_directory: data = '' } = primary.settings;
  const own = isBelow(data, path) ? '' : await textOf(machine, path);
  if (own !== '') return { text: own, place: `${path} on ${machine.id}` };
  return { text: await fileOn(primary, path), place: `${path} on ${primary.node}` };
}
