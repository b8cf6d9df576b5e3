import type { VersionRules } from '../../../core/plan/plan.js';

const upgradeGuide = (series: string): string =>
  `https://etcd.io/docs/v${series}/upgrades/upgrade_${series.replace('.', '_')}/`;
const oneAtATime = 'etcd can be upgraded only one minor version at a time';
const policy = 'https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/';

/**
 * etcd upgrades and downgrades one minor version at a time. See
 * https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/ and https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/.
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
