import { createHash } from 'node:crypto';
import type { UpgradePlanInput as PlanInput } from '../../../core/kinds/rolling-upgrade/plan.js';
import type { ArtifactReport, VersionRules } from '../../../core/plan/plan.js';
import { ClusterSpec } from '../../../core/spec.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import {
  type ClusterView,
  type GroupView,
  known,
  nodesOf,
  type NodeView,
  type Observed,
  unknown,
  valueOf,
} from '../../../core/view.js';

/*
 * Fixtures for planner and gate tests: a healthy three-node cluster with its specs and version rules. Tests
 * override only the fields that they exercise.
 */

export const observedAt = '2026-03-01T12:00:00.000Z';
const before = '17.5';
const target = '17.10';

/** Returns the ISO 8601 timestamp `ms` milliseconds after `observedAt`. */
export const at = (ms: number): string => new Date(Date.parse(observedAt) + ms).toISOString();

/** A fact that could not be observed. */
export const unread = unknown('permission denied');

type NodeChange = Partial<NodeView>;
type Changes = Readonly<Record<string, NodeChange>>;

/** Returns a healthy node. pg-1 is the primary, and any other ID is an in-sync replica of it. */
export function node(id: string, change: NodeChange = {}): NodeView {
  const primary = id === 'pg-1';
  return {
    id,
    group: 'default',
    address: `${id}.example:5432`,
    reachable: known(true),
    role: known(primary ? 'primary' : 'replica'),
    version: known(before),
    serving: known(true),
    position: known({ offset: 1000, text: '0/3E8' }),
    lag: known(0),
    inSync: known(true),
    upstream: known(primary ? undefined : 'pg-1'),
    epoch: known(3),
    identity: known('7301'),
    inFlight: known({ count: 0, oldestMs: 0 }),
    startedAt: known('2026-01-01T00:00:00.000Z'),
    stop: { verdict: 'pass', evidence: `the others suffice without ${id}` },
    ...change,
  };
}

export const ids = ['pg-1', 'pg-2', 'pg-3'] as const;

/** Returns a healthy three-node cluster with primary pg-1, applying node, group and cluster overrides. */
export function sampleView(
  changes: Changes = {},
  group: Partial<GroupView> = {},
  view: Partial<ClusterView> = {},
): ClusterView {
  return {
    cluster: 'orders',
    system: 'sample',
    observedAt,
    positionUnit: 'bytes',
    obstacles: [],
    groups: [
      {
        id: 'default',
        primaries: ['pg-1'],
        epoch: known(3),
        durability: known('quorum'),
        nodes: ids.map((id) => node(id, changes[id])),
        ...group,
      },
    ],
    ...view,
  };
}

export const sampleRules: VersionRules = {
  seriesDepth: 1,
  reversible: 'always',
  step: 'same-series',
  beyond: {
    code: 'MAJOR_NEEDS_MIGRATION',
    reason: 'a new major reads another storage format',
    remedy: 'Plan a StorageMigration.',
    source: 'https://example.org/upgrading',
  },
  rows: [
    {
      kind: 'known-bad',
      from: '17.1',
      to: '17.1',
      reason: 'breaks extensions',
      source: 'https://example.org/17.2',
    },
  ],
};

/**
 * Rules like etcd's: a series is major.minor, upgrades cannot skip one, and the feature level is a series.
 */
export const levelRules: VersionRules = {
  seriesDepth: 2,
  reversible: 'always',
  step: 'adjacent-series',
  beyond: {
    code: 'TOO_FAR',
    reason: 'one minor at a time',
    remedy: 'Go step by step.',
    source: 'https://example.org/steps',
  },
  rows: [
    {
      kind: 'known-bad',
      from: '3.5.0',
      to: '3.5.2',
      reason: 'corrupts data',
      source: 'https://example.org/3.5.3',
    },
  ],
  levels: { lowered: 'by-command', lowerFrom: '3.6.0', source: 'https://example.org/downgrade' },
};

export interface LevelOptions {
  /** The versions of pg-1, pg-2 and pg-3. */
  readonly versions?: readonly [string, string, string];
  readonly active?: Observed<string>;
  readonly downgrade?: Observed<string | undefined>;
  readonly changes?: Changes;
  readonly group?: Partial<GroupView>;
}

/** Returns the sample cluster with feature levels. Each node defaults to the group's level. */
export function leveledView({
  versions,
  active,
  downgrade,
  changes = {},
  group = {},
}: LevelOptions = {}): ClusterView {
  const level = active ?? known('3.5');
  const view = sampleView(
    Object.fromEntries(
      ids.map((id, i) => [
        id,
        { version: known(versions?.[i] ?? '3.5.9'), featureLevel: level, ...changes[id] },
      ]),
    ),
    { featureLevel: { active: level, downgrade: downgrade ?? known(undefined) }, ...group },
  );
  return { ...view, positionUnit: 'entries' };
}

/** Returns plan input for an upgrade with a version switch, by default from 3.5.9 to 3.6.1. */
export function leveledPlanInput(
  change: Partial<PlanInput> & { readonly to?: string; readonly spec?: Record<string, unknown> } = {},
): PlanInput {
  const { to = '3.6.1', spec = {}, ...rest } = change;
  const view = rest.view ?? leveledView();
  const versions = [...new Set([to, ...nodesOf(view).flatMap((n) => valueOf(n.version) ?? [])])];
  const cluster = sampleCluster();
  return samplePlanInput({
    cluster: {
      ...cluster,
      artifacts: Object.fromEntries(versions.map((v) => [v, { path: `/opt/${v}`, sha256: hex('a') }])),
    },
    upgrade: sampleUpgrade({ to, ...spec }),
    view,
    artifacts: ids.flatMap((id) =>
      versions.map((version) => ({ node: id, version, state: { kind: 'ok', sha256: hex('a') } as const })),
    ),
    rules: levelRules,
    capabilities: { switchover: 'transfer', probe: true, backup: true },
    ...rest,
  });
}

const hex = (digit: string): string => digit.repeat(64);

export const sampleCluster = (): ClusterSpec =>
  ClusterSpec.parse({
    name: 'orders',
    system: 'sample',
    settings: { user: 'rollgate', database: 'orders' },
    nodes: ids.map((id) => ({ id, address: `${id}.example:5432`, host: { kind: 'sample' } })),
    artifacts: {
      '17.5': { path: '/opt/17.5', sha256: hex('a') },
      '17.10': { path: '/opt/17.10', sha256: hex('b') },
    },
  });

export const sampleUpgrade = (change: Record<string, unknown> = {}): RollingUpgradeSpec =>
  RollingUpgradeSpec.parse({ name: 'orders-17.10', cluster: 'orders', to: target, ...change });

export const sampleArtifacts = (): ArtifactReport[] =>
  ids.flatMap((id) => [
    { node: id, version: before, state: { kind: 'ok', sha256: hex('a') } },
    { node: id, version: target, state: { kind: 'ok', sha256: hex('b') } },
  ]);

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/** Returns plan input that passes all checks, with `change` applied. */
export const samplePlanInput = (change: Partial<PlanInput> = {}): PlanInput => ({
  cluster: sampleCluster(),
  upgrade: sampleUpgrade(),
  view: sampleView(),
  artifacts: sampleArtifacts(),
  installed: Object.fromEntries(nodesOf(change.view ?? sampleView()).map((n) => [n.id, n.version])),
  rules: sampleRules,
  capabilities: { switchover: 'fence', probe: true, backup: false },
  digest: sha256,
  ...change,
});
