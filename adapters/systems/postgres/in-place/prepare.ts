import { type NodeId, RollgateError } from '../../../../core/index.js';
import { quoted, shellVariables } from '../../../shell/invocation.js';
import { waitUntil } from '../../../util/poll.js';
import { changeHost, filterFailing, type HostContext } from '../clone/host-context.js';
import { type Member, type Members, queryMembers } from '../clone/members.js';
import { inheritedSettings, settingsText } from '../clone/settings.js';
import { readStandbyRules } from '../growth/synchronous-standbys.js';
import { locatePrimary } from '../server/primary.js';
import { queryRows, queryValues, scalar, yieldsRows } from '../server/query.js';
import { initdbArguments } from '../standby/new-data.js';
import { findBusyTables } from './busy-tables.js';
import { externalReceivers, logicalSlots } from './checks/server.js';
import { upstreamAlias } from './upstream-alias.js';
import { checkConfiguration, copyConfiguration, installNewVersion, locateNode } from './host/index.js';
import { hasBackgroundWorkers } from './login-gate.js';
import { notStreaming, relaxedRule } from './replication.js';
import {
  allFinished,
  hostOf,
  nodeIds,
  type NodeRecord,
  outOfOrder,
  readState,
  recordOnce,
  requireState,
  runUpgradeJob,
  scriptNamed,
  type Upgrade,
  type UpgradeRecord,
} from './state.js';
import { installedRelease } from './checks/compatibility.js';
import { findStaleIndexes, invalidationVariables } from './indexes.js';
import { outputPluginSettings } from '../compatibility/installations.js';
import type { TransferMode } from '../../../../core/ports/in-place.js';

const reserveScript = scriptNamed('reserve');
const prepareScript = scriptNamed('prepare');

/**
 * Does the work that needs no outage: it records the cluster on every host, converts the configuration, runs
 * `initdb`, and leaves the servers little to write and archive when they shut down.
 */
export async function prepare(upgrade: Upgrade): Promise<string[]> {
  const { deps, job, supervisor, ctx } = upgrade;
  const { layout } = job;
  const existing = await readState(hostOf(upgrade, layout.primary));
  if (existing?.decision === 'rollback') throw outOfOrder('the rollback of an earlier upgrade is incomplete');
  if (existing?.moved) return [];

  const members = await queryMembers(deps.sessions, job.cluster);
  requirePlannedPrimary(upgrade, members.primary.node);
  // A rollback removes the installation's records, and the run may prepare again afterward.
  await installNewVersion(deps, job, ctx);
  const release = (await installedRelease(await locateNode(deps, job, layout.primary, ctx))) ?? job.to;
  const record = existing?.record ?? (await describeCluster(upgrade, members, release));
  const inputs = await scriptInputs(
    members.primary,
    release,
    layout.mode,
    nodeIds(upgrade).map((id) => hostOf(upgrade, id)),
  );
  const direct = layout.replicas.filter((id) => record.nodes[id]?.upstream === layout.primary);
  const rule = relaxedRule(record, layout.primary, direct);
  const notes = await allFinished(
    nodeIds(upgrade).map((id) =>
      prepareNode(upgrade, id, { record, inputs, rule: id === layout.primary ? rule : undefined }),
    ),
  );

  await awaitArchiver(upgrade, members.primary);
  // This checkpoint can take minutes, so it runs while failover still works.
  await checkpoint(members);
  await supervisor.suspendFailover(job, ctx);
  requirePlannedPrimary(upgrade, (await locatePrimary(deps.sessions, job.cluster)).node);
  await checkpoint(members);
  await recordOnce({ hostCtx: hostOf(upgrade, layout.primary) }, 'prepared', 'yes', 'none');
  const ruleNote = `synchronous_standby_names on ${layout.primary} will be '${rule ?? ''}' until the other replicas are rebuilt`;
  return [...new Set(notes.flat()), ...(rule === undefined ? [] : [ruleNote])];
}

async function checkpoint({ primary, replicas }: Members): Promise<void> {
  const on = (member: Member) =>
    member.withClient((client) => client.query('CHECKPOINT'), { statementTimeoutMs: 3_600_000 });
  await on(primary);
  await allFinished(replicas.map(on));
}

export function requirePlannedPrimary({ job }: Upgrade, primary: NodeId): void {
  if (primary === job.layout.primary) return;
  throw new RollgateError(
    'PRIMARY_MOVED',
    `the upgrade was planned for primary ${job.layout.primary}, but ${primary} is now the primary`,
    'Start a new run.',
  );
}

async function describeCluster(
  { deps, job, supervisor }: Upgrade,
  members: Members,
  release: string,
): Promise<UpgradeRecord> {
  const { primary, replicas } = members;
  const { layout, to } = job;
  const all = [primary, ...replicas];
  const rules = (await supervisor.selectsSynchronousStandbys(job)) ? {} : await readStandbyRules(members);
  const nodes: Record<NodeId, NodeRecord> = {};
  for (const member of all) {
    const { node, settings } = member;
    const upstream = all.find(({ senders }) => senders.some(({ name }) => name === node.toLowerCase()))?.node;
    if (upstream === undefined && member !== primary) throw notStreaming(node);
    const slots = await member.withClient((client) =>
      queryRows<NodeRecord['slots'][number]>(
        client,
        `SELECT slot_name AS name, restart_lsn IS NOT NULL AS "reservesWal" FROM pg_replication_slots
          WHERE slot_type = 'physical' AND NOT temporary`,
      ),
    );
    // A primary may still have another node's slot name from a base backup.
    const slot = member === primary ? undefined : settings['primary_slot_name'] || undefined;
    nodes[node] = {
      upstream,
      upstreamAlias: upstreamAlias(member),
      slots,
      slot,
      rule: rules[node],
      logicalSlots: await member.withClient((client) => queryValues<string>(client, logicalSlots)),
      receivers: externalReceivers(member),
    };
  }
  const [from = ''] = (primary.settings['server_version'] ?? '').split(' ');
  const suffix = `rollgate-${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}`;
  const hasWorkers = await hasBackgroundWorkers(primary);
  const { indexes: staleIndexes } = await findStaleIndexes(deps.sessions, primary, { from, to: release });
  const busyTables = await findBusyTables(deps.sessions, [primary, ...replicas], to);
  return {
    from,
    to,
    layout,
    oldSystemId: primary.identity,
    hasWorkers,
    suffix,
    nodes,
    staleIndexes,
    busyTables,
  };
}

/** Returns the script variables that all nodes share, and the settings of the servers that pg_upgrade starts. */
export async function scriptInputs(
  primary: Member,
  release: string,
  mode: TransferMode,
  hosts: readonly HostContext[],
) {
  const { settings } = primary;
  const major = parseInt(release, 10);
  const [superuser = '', ...options] = await initdbArguments(primary, major);
  if (settings['data_directory_mode'] === '0750') options.push('--allow-group-access');
  const withoutZstd = await allFinished(
    hosts.map((host) => filterFailing(host, 'command -v "$item" >/dev/null', ['zstd'])),
  );
  const extensionSettings = await primary.withClient((client) =>
    queryValues<string>(
      client,
      "SELECT name FROM pg_settings WHERE name LIKE '%.%' AND source = 'configuration file'",
    ),
  );
  // The control file and the WAL record most of these, and the replicas of either version depend on them.
  const shared = inheritedSettings(
    settings,
    'wal_level',
    'wal_log_hints',
    'track_commit_timestamp',
    'max_replication_slots',
    'shared_preload_libraries',
    'lc_monetary',
    ...extensionSettings,
  );
  const origins = settings['max_active_replication_origins'] ?? settings['max_replication_slots'];
  const libraryPath = settings['dynamic_library_path'];
  const plugins = await outputPluginSettings(primary, release);
  return {
    // If the old version has the setting, the copied configuration already contains it.
    addedSettings: 'output_plugin_libraries' in settings ? {} : plugins,
    variables: {
      from: String(parseInt(settings['server_version'] ?? '', 10)),
      to: String(major),
      mode,
      superuser,
      initdb_options: options.map(quoted).join(' '),
      archives_wal: String(archivesWal(primary)),
      // The long window finds the catalog pages that all databases have in common.
      compressor: withoutZstd.flat().length === 0 ? 'zstd -1 --long=25' : 'gzip -1',
    },
    env: {
      OLD_SETTINGS: settingsText({
        ...shared,
        dynamic_library_path: libraryPath,
        output_plugin_libraries: settings['output_plugin_libraries'],
      }),
      NEW_SETTINGS: settingsText({
        ...shared,
        ...plugins,
        dynamic_library_path: `$libdir:${libraryPath || '$libdir'}`,
        max_active_replication_origins: major >= 18 ? origins : undefined,
      }),
    },
  };
}

async function prepareNode(
  upgrade: Upgrade,
  id: NodeId,
  {
    record,
    inputs,
    rule,
  }: { record: UpgradeRecord; inputs: Awaited<ReturnType<typeof scriptInputs>>; rule: string | undefined },
): Promise<readonly string[]> {
  const { deps, job, ctx } = upgrade;
  const node = await locateNode(deps, job, id, ctx);
  const { paths } = node;
  const variables = shellVariables({
    ...inputs.variables,
    ...(record.staleIndexes && invalidationVariables(record.staleIndexes)),
    role: id === job.layout.primary ? 'primary' : 'replica',
    host_state_dir: node.stateDir,
    old_bin: paths.oldBin,
    new_bin: paths.newBin,
    old_data: paths.oldData,
    staged_data: paths.stagedData,
    new_data: paths.newData,
    retired_data: paths.retiredData,
    new_config_file: paths.newConfigFile,
  });
  const env = { ...inputs.env, VARIABLES: variables, RECORD: JSON.stringify(record) };
  await changeHost(node.old, 'prepare the upgrade', { script: reserveScript, args: [], env });
  const state = await requireState(upgrade, id);
  const notes = await checkConfiguration(node);
  await copyConfiguration(node);
  if (rule !== undefined) await recordOnce(state, 'relaxed-new', 'yes');
  const settings = settingsText({ ...inputs.addedSettings, synchronous_standby_names: rule });
  await runUpgradeJob(state, 'create the new cluster', prepareScript, settings);
  return [
    ...notes,
    ...Object.entries(inputs.addedSettings).map(
      ([name, value]) => `Set ${name} to '${value}' for the new version`,
    ),
  ];
}

const archivesWal = ({ settings }: Member): boolean =>
  settings['archive_mode'] !== 'off' && Boolean(settings['archive_command'] || settings['archive_library']);

/** Waits until the current backlog is archived, because the shutdown would wait for it while clients are paused. */
async function awaitArchiver({ ctx }: Upgrade, primary: Member): Promise<void> {
  if (!archivesWal(primary)) return;
  const pending = "FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";
  await primary.withClient(async (client) => {
    const last = await scalar<string | null>(client, `SELECT max(name) ${pending}`);
    const isArchived = async () => !(await yieldsRows(client, `SELECT ${pending} AND name <= $1`, [last]));
    if (await waitUntil(isArchived, { timeoutMs: 120_000, pollMs: 200 }, ctx)) return;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${primary.node} did not archive its pending WAL within 2 minutes`,
      'Check pg_stat_archiver, and start the upgrade again when the archiver has caught up.',
    );
  });
}
