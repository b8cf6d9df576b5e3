import { type DataSystem, RollgateError } from '../../core/index.js';
import type { VersionRules } from '../../core/plan/plan.js';
import type { SystemDependencies } from '../../core/ports/data-system.js';
import { createBackup } from './backup/backup.js';
import { createEtcdClient } from './client.js';
import type { EtcdDeps } from './context.js';
import { createFormation } from './formation/formation.js';
import { createGrowth } from './growth/growth.js';
import { launch, startAsReplica } from './launch.js';
import { createMembership } from './membership/membership.js';
import { checkV2Data, checkNextConfig } from './next-version/next-version.js';
import { observe, positionUnit } from './observe.js';
import { checkDependents } from './patroni/dependents.js';
import { createProbe } from './probe.js';
import { checkPrivileges } from './privileges.js';
import { createScratch } from './scratch.js';
import { createTransfer } from './transfer.js';
import { createVersionSwitch } from './version-switch.js';

/**
 * Creates the `DataSystem` for etcd 3.5 to 3.7, through which activities observe and change a cluster.
 * `rehearse` runs the preflight checks, and `dependents` reports Patroni clusters that rely on this etcd.
 */
export function createEtcdSystem(deps: SystemDependencies): DataSystem {
  const client = createEtcdClient(deps.secrets);
  const etcdDeps: EtcdDeps = { client, host: deps.host };
  return {
    name: 'etcd',
    positionUnit,
    versionRules,
    // The optional host interfaces (not network ports) that every node's host must implement.
    requiredPorts: () => ['files', 'data', 'exec', 'scratch'],
    observe: (cluster, ctx) => observe({ ...etcdDeps, cluster, ctx }),
    launch,
    // `checkNextConfig` tests the members' settings against the target versions. `rehearse` can return only
    // its blockers, so its notes are returned here.
    async dependents(cluster, targets, ctx) {
      const [patroni, { notes }] = await Promise.all([
        checkDependents({ client, cluster, ctx }, targets),
        checkNextConfig({ ...etcdDeps, cluster, ctx }, targets),
      ]);
      return { ...patroni, notes: [...patroni.notes, ...notes] };
    },
    async rehearse(cluster, { nodes, versions }, ctx) {
      const affected = { ...cluster, nodes: cluster.nodes.filter((n) => nodes.includes(n.id)) };
      const [config, v2Data, privileges] = await Promise.all([
        checkNextConfig({ ...etcdDeps, cluster: affected, ctx }, versions),
        checkV2Data({ ...etcdDeps, cluster: affected, ctx }, versions),
        checkPrivileges({ client, cluster, ctx }),
      ]);
      return [...config.obstacles, ...v2Data, ...privileges];
    },
    startAsReplica: (cluster, node, _upstream, ctx) => startAsReplica(deps.host, cluster, node, ctx),
    // Manages the temporary keys with which a run tests replication.
    scratch: createScratch(client),
    settings: {
      read: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
      write: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
    },
    switchover: createTransfer(etcdDeps),
    // Writes continuously during a run to measure downtime and detect lost writes.
    probe: createProbe(deps.secrets),
    // Enables and cancels downgrades of the cluster version.
    versionSwitch: createVersionSwitch(etcdDeps),
    backup: createBackup(etcdDeps),
    membership: createMembership(etcdDeps),
    // `growth` adds or rebuilds members, and `formation` turns a standalone etcd into a cluster's first
    // member.
    growth: createGrowth(etcdDeps),
    formation: createFormation(etcdDeps),
  };
}

/**
 * etcd has no settings that can be changed at runtime. See https://etcd.io/docs/v3.6/op-guide/configuration/.
 */
const noSettings = (node: string, setting: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `cannot change ${setting} while ${node} is running, because etcd reads its settings only at startup`,
    'Add the setting to spec.settings.args, and restart the members one at a time.',
  );

const upgradeGuide = (series: string): string =>
  `https://etcd.io/docs/v${series}/upgrades/upgrade_${series.replace('.', '_')}/`;
const oneAtATime = 'etcd can be upgraded only one minor version at a time';
const policy = 'https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/';

/**
 * The rules by which a plan validates a version change. etcd upgrades and downgrades one minor version at a
 * time. A `known-bad` row lists releases with a serious defect, and a `waypoint` row requires an intermediate
 * upgrade to `via`. See https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/ and
 * https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/.
 *
 * A series is the first `seriesDepth` components of a version. A waypoint applies to upgrades into `series`
 * from versions that are at least `from` and less than `below`. `beyond` is the error for a skipped series,
 * `asOf` dates the rows, and `levels.lowerFrom` is the first release that can lower the cluster version.
 */
export const versionRules: VersionRules = {
  seriesDepth: 2,
  // A downgrade to the previous series must lower the cluster version first, as `levels` specifies.
  reversible: 'always',
  step: 'adjacent-series',
  beyond: {
    code: 'VERSION_TOO_FAR',
    reason:
      'etcd can be upgraded or downgraded only one minor version at a time, and a member that skips a minor version does not start',
    remedy: 'Use a separate run for each minor version, for example 3.5 to 3.6 and then 3.6 to 3.7.',
    source: policy,
  },
  asOf: { day: '2026-08-20', notes: 'https://github.com/etcd-io/etcd/tree/main/CHANGELOG' },
  rows: [
    {
      kind: 'known-bad',
      from: '3.5.0',
      to: '3.5.2',
      reason: 'a member that is killed under high load can lose committed transactions',
      source: 'https://github.com/etcd-io/etcd/tree/main/CHANGELOG#v35-data-corruption-issue',
    },
    {
      kind: 'known-bad',
      from: '3.5.3',
      to: '3.5.5',
      reason: 'a member that crashes during defragmentation can become inconsistent with the other members',
      source: 'https://groups.google.com/a/kubernetes.io/g/dev/c/sEVopPxKPDo/m/9ME3CzicBwAJ',
    },
    {
      kind: 'known-bad',
      from: '3.5.6',
      to: '3.5.22',
      reason: 'a member that applies a snapshot during defragmentation can corrupt its data',
      source: 'https://github.com/etcd-io/etcd/pull/20653',
    },
    {
      kind: 'known-bad',
      from: '3.6.0',
      to: '3.6.4',
      reason: 'a member that applies a snapshot during defragmentation can corrupt its data',
      source: 'https://github.com/etcd-io/etcd/pull/20650',
    },
    {
      kind: 'waypoint',
      from: '3.5.0',
      below: '3.5.26',
      series: '3.6',
      via: '3.5.35',
      reason:
        'before 3.5.26, the member list in the v3 store can be out of date. When 3.6 reads that list, promoted members can revert to learners, removed members can reappear, and the cluster can fail to start',
      source: 'https://etcd.io/blog/2025/zombie_members_upgrade/',
    },
    {
      kind: 'waypoint',
      from: '3.5.26',
      below: '3.5.32',
      series: '3.6',
      via: '3.5.35',
      reason: 'before 3.5.32, etcdutl can miss v2 API data in the WAL that prevents 3.6 from starting',
      source: upgradeGuide('3.6'),
    },
    {
      kind: 'waypoint',
      from: '3.5.0',
      below: '3.6.0',
      series: '3.7',
      via: '3.6.16',
      reason: oneAtATime,
      source: policy,
    },
    {
      kind: 'waypoint',
      from: '3.6.0',
      below: '3.6.11',
      series: '3.7',
      via: '3.6.16',
      reason: '3.6 releases before 3.6.11 may not support a rolling upgrade to 3.7',
      source: upgradeGuide('3.7'),
    },
  ],
  levels: {
    lowered: 'by-command',
    lowerFrom: '3.6.0',
    source: 'https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/',
  },
};
