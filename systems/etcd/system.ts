import { type DataSystem, RollgateError } from '../../core/index.js';
import type { VersionRules } from '../../core/plan/plan.js';
import type { SystemDependencies } from '../../core/ports/data-system.js';
import { createBackup } from './backup/backup.js';
import { createEtcdClient } from './client.js';
import { createFormation } from './formation/formation.js';
import { createGrowth } from './growth/growth.js';
import { launch, startAsReplica } from './launch.js';
import { createMembership } from './membership/membership.js';
import { logsOfNext, settingsOfNext } from './next-version/next-version.js';
import { observe, positionUnit } from './observe.js';
import { dependentsOn } from './patroni/dependents.js';
import { createProbe } from './probe.js';
import { missingRights } from './rights.js';
import { createScratch } from './scratch.js';
import { createTransfer } from './transfer.js';
import { createVersionSwitch } from './version-switch.js';

/** etcd 3.5 to 3.7, over the gRPC gateway that its documentation names. */
export function createEtcdSystem(deps: SystemDependencies): DataSystem {
  const client = createEtcdClient(deps.secrets);
  return {
    name: 'etcd',
    positionUnit,
    versionRules,
    observe: (cluster, ctx) => observe({ client, host: deps.host }, cluster, ctx),
    launch,
    async dependents(cluster, targets, ctx) {
      const [needy, { notes }] = await Promise.all([
        dependentsOn(client, cluster, targets, ctx),
        settingsOfNext({ client, host: deps.host }, cluster, targets, ctx),
      ]);
      return { ...needy, notes: [...needy.notes, ...notes] };
    },
    async rehearse(cluster, { nodes, versions }, ctx) {
      const touched = { ...cluster, nodes: cluster.nodes.filter((n) => nodes.includes(n.id)) };
      const [next, left, rights] = await Promise.all([
        settingsOfNext({ client, host: deps.host }, touched, versions, ctx),
        logsOfNext({ client, host: deps.host }, touched, versions, ctx),
        missingRights(client, cluster, ctx.signal),
      ]);
      return [...next.obstacles, ...left, ...rights];
    },
    startAsReplica: (cluster, node, _upstream, ctx) => startAsReplica(deps.host, cluster, node, ctx),
    // A leader that has become a follower leaves nothing behind.
    scratch: createScratch(client),
    settings: {
      read: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
      write: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
    },
    switchover: createTransfer(client),
    probe: createProbe(deps.secrets),
    versionSwitch: createVersionSwitch(client),
    backup: createBackup({ client, host: deps.host }),
    membership: createMembership({ client, host: deps.host }),
    growth: createGrowth({ client, host: deps.host }),
    formation: createFormation({ client, host: deps.host }),
  };
}

/** https://etcd.io/docs/v3.6/op-guide/configuration/: flags, read at the start. */
const noSettings = (node: string, setting: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `${setting} of ${node} cannot be changed while it runs: etcd reads its settings when it starts`,
    'Set it in spec.settings.args, and restart the members one by one.',
  );

const guide = (series: string): string =>
  `https://etcd.io/docs/v${series}/upgrades/upgrade_${series.replace('.', '_')}/`;
const oneAtATime = 'etcd supports upgrades by one minor version at a time';
const policy = 'https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/';

/**
 * One minor version at a time, down as well as up; the nodes agree on the cluster version.
 * Source: https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/ and https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/
 */
export const versionRules: VersionRules = {
  seriesDepth: 2,
  // Across series, `levels` says how.
  reversible: 'always',
  step: 'adjacent-series',
  beyond: {
    code: 'VERSION_TOO_FAR',
    reason: `${oneAtATime}, and down again by one; a server of another series does not start in the cluster`,
    remedy: 'Go by one minor version at a time: name a target of the next series first.',
    source: policy,
  },
  asOf: { day: '2026-08-20', notes: 'https://github.com/etcd-io/etcd/tree/main/CHANGELOG' },
  rows: [
    {
      kind: 'known-bad',
      from: '3.5.0',
      to: '3.5.2',
      reason:
        'under high load a member that is killed can come back without transactions that were committed',
      source: 'https://github.com/etcd-io/etcd/tree/main/CHANGELOG#v35-data-corruption-issue',
    },
    {
      kind: 'known-bad',
      from: '3.5.3',
      to: '3.5.5',
      reason: 'a member that crashes while it defragments can come back with data unlike that of the others',
      source: 'https://groups.google.com/a/kubernetes.io/g/dev/c/sEVopPxKPDo/m/9ME3CzicBwAJ',
    },
    {
      kind: 'known-bad',
      from: '3.5.6',
      to: '3.5.22',
      reason: 'a member that takes over a snapshot while it defragments can corrupt its data',
      source: 'https://github.com/etcd-io/etcd/pull/20653',
    },
    {
      kind: 'known-bad',
      from: '3.6.0',
      to: '3.6.4',
      reason: 'a member that takes over a snapshot while it defragments can corrupt its data',
      source: 'https://github.com/etcd-io/etcd/pull/20650',
    },
    {
      kind: 'waypoint',
      from: '3.5.0',
      below: '3.5.26',
      series: '3.6',
      via: '3.5.35',
      reason:
        'before 3.5.26 the member list in the new store can be wrong: promoted members become learners again and removed ones come back when 3.6 reads it, and the cluster does not start',
      source: 'https://etcd.io/blog/2025/zombie_members_upgrade/',
    },
    {
      kind: 'waypoint',
      from: '3.5.26',
      below: '3.5.32',
      series: '3.6',
      via: '3.5.35',
      reason:
        'before 3.5.32 etcdutl does not find all that the v2 API has left in the log, and 3.6 does not start with it',
      source: guide('3.6'),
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
      reason: 'before 3.6.11 members of 3.6 may not be compatible with a rolling upgrade to 3.7',
      source: guide('3.7'),
    },
  ],
  levels: {
    lowered: 'by-command',
    lowerFrom: '3.6.0',
    source: 'https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/',
  },
};
