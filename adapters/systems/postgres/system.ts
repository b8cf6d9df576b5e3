import {
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  type LaunchSpec,
  type PreflightScope,
  type SettingsFacet,
  nodeSpec,
  RollgateError,
} from '../../../core/index.js';
import { distinctObstacles } from '../../../core/plan/distinct-obstacles.js';
import type { VersionRules } from '../../../core/plan/plan.js';
import type { BuiltInSystem, SystemDependencies } from '../../../core/ports/data-system.js';
import { DataDirectory } from '../data-directory.js';
import { createGrowth } from './growth/growth.js';
import { fencedClusterRisks } from './major/cutover/retired.js';
import { createMigration } from './major/migration.js';
import { withPatroni } from './patroni/system.js';
import { inspectRestarts } from './restart/inspect.js';
import { createPrimaryRestart } from './restart/primary.js';
import { createRetention } from './restart/retention.js';
import { repmgrNotes } from './upgrade/repmgr/checks.js';
import { reactivateNode } from './upgrade/repmgr/metadata.js';
import { withRepmgrPause } from './upgrade/repmgr/pause.js';
import { identifyServer } from './server/identity.js';
import { isUnreachable } from './server/primary.js';
import { createProbe } from './server/probe.js';
import { createScratch, scratchNotes, tryScratch } from './server/scratch.js';
import { createSessions, isManaged, type Sessions } from './server/sessions.js';
import { writeSettings, queryAutoSetting } from './server/system-setting.js';
import { checkArchiving } from './upgrade/archiving.js';
import { createIcuUse } from './upgrade/collations.js';
import { requireSyncStandbys } from './upgrade/commits.js';
import { observe } from './upgrade/observe.js';
import { createConsumers } from './upgrade/promotion/consumers.js';
import { foreignTimelines } from './upgrade/preflight/archived-timelines.js';
import { connectionObstacles } from './upgrade/preflight/connections.js';
import { controlFileObstacles } from './upgrade/preflight/control-format.js';
import { pendingRestarts } from './upgrade/preflight/pending-restart.js';
import { checkRestarts } from './upgrade/preflight/starts.js';
import { startAsReplica } from './upgrade/replica.js';
import { clearGuard } from './upgrade/switchover/guard.js';
import { createSwitchover } from './upgrade/switchover/switchover.js';
import { findBlockedWriters } from './upgrade/blocked-writers.js';
import { findTemporalDatabase } from './server/temporal-database.js';
import { createSafety } from './safety.js';
import { inactiveSlotRisks } from './upgrade/preflight/inactive-slots.js';
import { releaseNotes, reviewedOn } from './compatibility/releases.js';
import { checkMinorUpgrade, minorUpgradeTasks } from './compatibility/detect.js';
import { createRecovery } from './recovery/recovery.js';
import { createRehearsal } from './rehearsal/rehearsal.js';

/** The adapter for PostgreSQL 13 to 19 with streaming replication. It uses only SQL and documented files. */
export function createPostgresSystem(deps: SystemDependencies): BuiltInSystem {
  const sessions = createSessions(deps.secrets, deps.effect && { effect: deps.effect, host: deps.host });
  const usesIcu = createIcuUse(sessions);
  const unmanaged = {
    name: 'postgres',
    positionUnit: 'bytes',
    versionRules,
    requiredPorts: () => ['files', 'data', 'exec'],
    observe: (cluster: ClusterSpec, ctx: EffectContext) =>
      observe({ ...deps, sessions, usesIcu }, cluster, ctx),
    observesSubsets: true,
    async identify(cluster: ClusterSpec, id: string, ctx: EffectContext) {
      const node = nodeSpec(cluster, id);
      try {
        return await sessions.withClient(cluster, id, (client) =>
          identifyServer(client, deps.host(node), ctx),
        );
      } catch (error) {
        if (isUnreachable(error)) return undefined;
        throw error;
      }
    },
    async rehearse(cluster: ClusterSpec, scope: PreflightScope, ctx: EffectContext) {
      // This check comes first, because the others use several connections concurrently.
      const shortages = await connectionObstacles(sessions, cluster, scope.nodes);
      const obstacles = await Promise.all([
        tryScratch(sessions, cluster),
        ...scope.nodes.map((id) => controlFileObstacles(deps.host(nodeSpec(cluster, id)), ctx)),
        checkRestarts({ sessions, host: deps.host, launch }, cluster, scope, ctx),
        foreignTimelines({ sessions, host: deps.host }, cluster, scope.nodes, ctx),
        // Patroni reports pending restarts itself.
        isManaged(cluster) ? [] : pendingRestarts(sessions, cluster, scope.nodes),
      ]);
      return distinctObstacles([...shortages, ...obstacles.flat()]);
    },
    async dependents(cluster: ClusterSpec, targets: readonly string[]) {
      const [changes, archives, slots, fences, ...notes] = await Promise.all([
        checkMinorUpgrade(sessions, cluster, targets.at(-1)),
        checkArchiving(sessions, cluster),
        inactiveSlotRisks(sessions, cluster),
        fencedClusterRisks(sessions, cluster),
        scratchNotes(sessions, cluster),
        repmgrNotes(sessions, cluster),
      ]);
      return {
        obstacles: [...fences, ...archives.obstacles, ...slots, ...changes.obstacles],
        notes: [...changes.notes, ...archives.notes, ...notes.flat()],
        repairsSince: changes.repairsSince,
      };
    },
    expectReturn: (cluster: ClusterSpec, node: string) => reactivateNode(sessions, cluster, node),
    findTemporalDatabase: (cluster: ClusterSpec, ctx: EffectContext) =>
      findTemporalDatabase(sessions, cluster, ctx),
    listRepairs: (cluster: ClusterSpec, from: string) => minorUpgradeTasks(sessions, cluster, from),
    consumers: createConsumers({ sessions, host: deps.host }),
    waiting: (cluster: ClusterSpec) => findBlockedWriters(sessions, cluster),
    launch,
    async startAsReplica(
      cluster: ClusterSpec,
      node: string,
      upstream: string | undefined,
      ctx: EffectContext,
    ) {
      const spec = nodeSpec(cluster, node);
      await startAsReplica(
        { sessions, host: deps.host, launch },
        cluster,
        node,
        upstream,
        ctx,
        /* isRestart */ true,
      );
      await clearGuard(deps.host(spec), ctx);
    },
    scratch: createScratch(sessions),
    settings: withRepmgrPause(createSettings(sessions), sessions),
    switchover: createSwitchover({ sessions, host: deps.host, launch }),
    restarts: {
      inspect: (cluster: ClusterSpec) => inspectRestarts(sessions, cluster),
      primary: createPrimaryRestart({ sessions, host: deps.host, launch }),
    },
    retention: createRetention({ sessions, host: deps.host }),
    growth: createGrowth({ ...deps, sessions, launch }),
    probe: createProbe(sessions),
    migration: createMigration(sessions, deps.host),
  } satisfies DataSystem;
  return {
    ...withPatroni(unmanaged, { ...deps, sessions }),
    safety: createSafety(sessions),
    rehearsal: createRehearsal(deps),
    recovery: createRecovery(sessions, deps.host),
  };
}

/** SIGINT requests a fast shutdown. https://www.postgresql.org/docs/17/server-start.html */
function launch(cluster: ClusterSpec, id: string): LaunchSpec {
  const directory = DataDirectory.parse(nodeSpec(cluster, id).host);
  if (directory === undefined) {
    throw new RollgateError(
      'SPEC_INVALID',
      `the cluster file does not specify a data directory for ${id}`,
      `Set host.directory or host.dataDir for ${id}.`,
    );
  }
  return {
    executable: 'bin/postgres',
    args: ['-D', directory],
    env: {},
    versionArgs: ['--version'],
    stopSignal: 'SIGINT',
    pidFile: 'postmaster.pid',
    // `pg_ctl` also waits for this last line of the PID file. See LOCK_FILE_LINE_PM_STATUS in
    // src/include/utils/pidfile.h.
    readyMark: '\nready   \n',
    startFile: 'postmaster.opts',
  };
}

const abiBug = 'an ABI change in this release breaks extensions that were built for earlier minor releases';
const replayBug =
  'a replica on this release can fail to replay WAL from a primary on an earlier minor release, as it must during a rolling upgrade';
const indexBug = 'CREATE INDEX CONCURRENTLY and REINDEX CONCURRENTLY can silently corrupt the index';

/**
 * A rolling upgrade stays within one major version, whose minor releases share the storage format and
 * replication protocol. See https://www.postgresql.org/support/versioning/ and
 * https://www.postgresql.org/docs/current/upgrading.html
 */
export const versionRules: VersionRules = {
  seriesDepth: 1,
  step: 'same-series',
  reversible: 'always',
  beyond: {
    code: 'MAJOR_NEEDS_MIGRATION',
    reason:
      'major versions have different storage formats, so physical replication does not work between them',
    remedy:
      'To choose between an in-place and a blue/green upgrade, run `rollgate upgrade FILE --to MAJOR` with only the major version, such as 18.',
    source: 'https://www.postgresql.org/docs/current/upgrading.html',
  },
  asOf: { day: reviewedOn, notes: 'https://www.postgresql.org/docs/release/' },
  rows: [
    { kind: 'known-bad', from: '16.14', to: '16.14', reason: replayBug, source: releaseNotes('16.15') },
    { kind: 'known-bad', from: '15.18', to: '15.18', reason: replayBug, source: releaseNotes('15.19') },
    { kind: 'known-bad', from: '14.23', to: '14.23', reason: replayBug, source: releaseNotes('14.24') },
    { kind: 'known-bad', from: '18.2', to: '18.2', reason: replayBug, source: releaseNotes('18.3') },
    { kind: 'known-bad', from: '17.8', to: '17.8', reason: replayBug, source: releaseNotes('17.9') },
    { kind: 'known-bad', from: '16.12', to: '16.12', reason: replayBug, source: releaseNotes('16.13') },
    { kind: 'known-bad', from: '15.16', to: '15.16', reason: replayBug, source: releaseNotes('15.17') },
    { kind: 'known-bad', from: '14.21', to: '14.21', reason: replayBug, source: releaseNotes('14.22') },
    { kind: 'known-bad', from: '17.1', to: '17.1', reason: abiBug, source: releaseNotes('17.2') },
    { kind: 'known-bad', from: '16.5', to: '16.5', reason: abiBug, source: releaseNotes('16.6') },
    { kind: 'known-bad', from: '15.9', to: '15.9', reason: abiBug, source: releaseNotes('15.10') },
    { kind: 'known-bad', from: '14.14', to: '14.14', reason: abiBug, source: releaseNotes('14.15') },
    { kind: 'known-bad', from: '13.17', to: '13.17', reason: abiBug, source: releaseNotes('13.18') },
    { kind: 'known-bad', from: '14.0', to: '14.3', reason: indexBug, source: releaseNotes('14.4') },
  ],
};

/** The settings that a workflow may override temporarily. */
const overridable: readonly string[] = ['synchronous_standby_names'];

/**
 * Reads and writes only postgresql.auto.conf, so that restoring a setting can distinguish a previous value
 * from no entry.
 */
function createSettings(sessions: Sessions): SettingsFacet {
  return {
    read: (cluster, node, setting) =>
      sessions.withClient(cluster, node, async (client) => {
        requireOverridable(setting);
        return queryAutoSetting(client, setting);
      }),

    write: (cluster, node, setting, value, ctx) =>
      sessions.withClient(cluster, node, async (client) => {
        requireOverridable(setting);
        await requireSyncStandbys(client, node, value, ctx);
        await writeSettings(client, node, { [setting]: value }, ctx);
      }),
  };
}

function requireOverridable(setting: string): void {
  if (overridable.includes(setting)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `rollgate does not support temporarily overriding ${setting}`,
    `Only ${overridable.join(', ')} can be overridden.`,
  );
}
