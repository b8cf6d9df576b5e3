import { listed, type Obstacle, type Pair } from '../../../core/index.js';
import { loginObstacles } from '../clone/login.js';
import { failing, isBelow, linesOf, machineOf, outputOf, runOn, wordsOf } from '../clone/machine.js';
import type { Member } from '../clone/members.js';
import {
  obstacleOf,
  placeObstacles,
  requireOutlasting,
  sizesOf,
  softwareObstacles,
} from '../clone/prerequisites.js';
import type { Settings } from '../clone/settings.js';
import {
  configurationObstacles,
  configurationOf,
  hostRulesOf,
  settingsAtRest,
} from '../growth/configuration.js';
import { lookAtDisks } from '../growth/directory.js';
import { hostRuleObstacles, type HostRules } from '../growth/host-rules.js';
import { subscriptionConninfo } from '../major/stream/subscription.js';
import { formatConninfo, parseConninfo } from '../server/conninfo.js';
import { columnOf, finds } from '../server/query.js';
import { settingsOf } from '../server/sessions.js';
import { noticedRules, noticedSettingsAtRest, probeObstacles } from './for-clients.js';
import { hostRulesOfSource } from './new-data.js';
import type { Site, StandbyDependencies } from './site.js';

/** Try on a machine of the destination what the run will need there. What could not be learned is an obstacle. */
export async function machineObstacles(
  deps: StandbyDependencies,
  pair: Pair,
  primary: Member,
  site: Site,
): Promise<Obstacle[]> {
  const { machine, later, login } = site;
  const { id, host, ctx } = machine;
  const { destination } = pair;
  const source = machineOf(deps.host(primary.spec), ctx);
  const tries = [
    async () => {
      await requireOutlasting(machine);
      return (
        (await host.lifecycle.preflight?.(deps.launch(destination, id), destination.artifacts, ctx)) ?? []
      );
    },
    async () =>
      placeObstacles(
        machine,
        (await lookAtDisks(machine, primary.tablespaces)).places,
        await sizesOf(primary),
      ),
    () => softwareObstacles(machine, source, primary, { bin: later, settings: primary.settings }),
    () => extensionObstacles(primary, site),
    () => releaseObstacles(primary, site),
    () => loginObstacles(deps.sessions, machine, login, [primary]),
    () => subscriberObstacles(deps, primary, site),
    () => settingObstacles(pair, primary, site),
  ];
  const found: Obstacle[] = [];
  for (const one of tries) found.push(...(await one().catch((error: unknown) => [obstacleOf(error, id)])));
  return found;
}

/** Those of other databases `pg_upgrade --check` finds, as soon as there is a standby. */
async function extensionObstacles(
  primary: Member,
  { machine, former, later, version }: Site,
): Promise<Obstacle[]> {
  const names = await primary.on((client) =>
    columnOf<string>(client, 'SELECT extname::text FROM pg_extension ORDER BY 1'),
  );
  const script = `share=$("$1/pg_config" --sharedir) || exit; shift
    for name; do [ -e "$share/extension/$name.control" ] || echo "$name"; done`;
  const found: Obstacle[] = [];
  for (const [bin, of] of [
    [former, primary.settings['server_version'] ?? ''],
    [later, version],
  ] as const) {
    const missing = linesOf(
      await outputOf(machine, 'list the installed extensions', { script, args: [bin, ...names] }),
    );
    if (missing.length === 0) continue;
    found.push({
      code: 'PG_EXTENSION_MISSING',
      node: machine.id,
      message: `extensions used by the source are not installed for PostgreSQL ${parseInt(of, 10)} on ${machine.id}: ${listed(missing)}`,
      remedy:
        'Install the extension packages for both PostgreSQL versions on the target host, or drop the extensions on the source.',
    });
  }
  return found;
}

/**
 * The latest minor releases keep `pg_attver` among the options of each column. pg_upgrade of an earlier one passes its check, and fails at
 * that option after the promotion. Which release knows it, its program tells.
 */
async function releaseObstacles(primary: Member, { machine, later, version }: Site): Promise<Obstacle[]> {
  const hasIt = "SELECT FROM pg_attribute, unnest(attoptions) o WHERE starts_with(o, 'pg_attver=') LIMIT 1";
  if (!(await primary.on((client) => finds(client, hasIt)))) return [];
  if ((await failing(machine, 'grep -q pg_attver "$each"', [`${later}/postgres`])).length === 0) return [];
  return [
    {
      code: 'PG_DESTINATION_OLDER',
      node: machine.id,
      message: `PostgreSQL ${version} on ${machine.id} does not support the column option pg_attver, which the source (${primary.settings['server_version'] ?? ''}) uses`,
      remedy: `Install the latest minor release of PostgreSQL ${parseInt(version, 10)} on ${machine.id}.`,
    },
  ];
}

/** Its server will log in on the source as rollgate does. */
async function subscriberObstacles(
  { sessions }: StandbyDependencies,
  primary: Member,
  { machine, later }: Site,
): Promise<Obstacle[]> {
  const options = new Map(parseConninfo(await subscriptionConninfo(sessions, primary.cluster, primary.node)));
  const env = { PGPASSWORD: options.get('password') ?? '' };
  options.delete('password');
  const args = [`${later}/psql`, '-XwAt', '-c', 'SELECT', '-d', formatConninfo(options)];
  const { code, stderr } = await runOn(machine, { script: '"$@"', args, env });
  if (code === 0) return [];
  return [
    {
      code: 'REPLICATION_LOGIN',
      node: primary.node,
      message: `${machine.id} could not connect to ${primary.node} as ${options.get('user') ?? ''} for logical replication: ${wordsOf(stderr)}`,
      remedy: `In pg_hba.conf on every node, allow ${options.get('user') ?? ''} to connect to database ${options.get('dbname') ?? ''} from every host of both clusters. If you use settings.tls, the TLS files must exist at the same paths on these hosts.`,
    },
  ];
}

/** Whether its server would start, serve at its address, and let in whom it must. A manager's settings are its own to try. */
async function settingObstacles(
  { source, destination }: Pair,
  primary: Member,
  site: Site,
): Promise<Obstacle[]> {
  const { machine, later, login, ownFile, managed } = site;
  const { id, host, spec, dataDir, ctx } = machine;
  const replicator = login.conninfo.get('user') ?? '';
  const { config_file: theirs = '', data_directory: theirData = '', ssl } = primary.settings;
  // After the cutover the source subscribes to it.
  const admits = async (rules: Omit<HostRules, 'replicator'>): Promise<Obstacle[]> => [
    ...(await hostRuleObstacles(destination, primary, spec, {
      ...rules,
      replicator,
      subscribers: source.nodes.filter((n) => n.promote !== 'never'),
    })),
    ...(await probeObstacles(destination, primary, spec, rules)),
  ];
  if (managed) {
    const rules =
      managed.hostRules === undefined
        ? {
            text: await hostRulesOfSource(primary),
            place: `pg_hba.conf on ${primary.node} (which is copied to the target)`,
          }
        : { text: managed.hostRules, place: `postgresql.pg_hba in the Patroni configuration on ${id}` };
    return admits({ ...rules, hasTls: ssl === 'on' });
  }
  if (ownFile === undefined && !isBelow(theirData, theirs)) {
    return [
      {
        code: 'PG_JOINER_SETTINGS',
        node: id,
        message: `${id} would have no configuration file: its service does not specify one, and ${theirs} on ${primary.node} is outside the data directory, so it is not copied`,
        remedy: `Configure the service on ${id} to start PostgreSQL with its own config_file, as services created by pg_createcluster do.`,
      },
    ];
  }
  const found = {
    bin: later,
    own: dataDir,
    next: await host.lifecycle.nextStart?.(ctx),
    isLater: true,
  } as const;
  const configuration = await configurationOf(machine, primary, found);
  const rules = await hostRulesOf(machine, primary, configuration, dataDir);
  const own = ownFile === undefined ? {} : await settingsAtRest(machine, later, ownFile, '', ownSettings);
  return [
    ...(await configurationObstacles(destination, machine, primary, configuration, found)),
    ...(await admits(rules)),
    ...noticedRules(id, rules, primary, await hostRulesOfSource(primary), settingsOf(destination).user),
    ...(ownFile === undefined
      ? []
      : await noticedSettingsAtRest(primary, site, ownFile, configuration.autoConf)),
    ...ownSettingObstacles(id, `${ownFile ?? ''} on ${id}`, own, primary),
  ];
}

const ownSettings = ['synchronous_standby_names', 'archive_mode', 'archive_command'];

/** Of settings that people have written for the destination, in `place`. */
export function ownSettingObstacles(node: string, place: string, own: Settings, primary: Member): Obstacle[] {
  const { synchronous_standby_names: rule = '', archive_mode: mode = 'off', archive_command: command } = own;
  const found: Obstacle[] = [];
  if (rule !== '') {
    found.push({
      code: 'PG_JOINER_SETTINGS',
      node,
      message: `${node} would start with synchronous_standby_names = '${rule}' before its replicas exist, so commits would block indefinitely`,
      remedy: `Remove synchronous_standby_names from ${place}. If the source uses synchronous replication and the target has at least two eligible replicas, rollgate sets it at finalization.`,
    });
  }
  const isTheirs =
    primary.settings['archive_mode'] !== 'off' && command === primary.settings['archive_command'];
  if (!['off', 'false'].includes(mode) && isTheirs) {
    found.push({
      code: 'PG_SAME_ARCHIVE',
      node,
      acceptAs: 'same-archive',
      message: `${node} would use the same archive_command as ${primary.node}, so their WAL file names could collide and corrupt the archive`,
      remedy: `Configure a separate WAL archive in ${place}. If the command already writes to a different archive on that host, acknowledge the risk with --accept same-archive.`,
    });
  }
  return found;
}
