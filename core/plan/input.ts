import type { ClusterSpec, RollingUpgradeSpec, RunSettings } from '../spec.js';
import type { ClusterView, GroupId, NodeId, Observed, Obstacle, StopSafety } from '../view.js';
import { findNode, valueOf } from '../view.js';
import type { Capabilities } from './capabilities.js';
import type { ArtifactReport, Plan, PlanNode, VersionRules } from './plan.js';

/** The change that is wanted, as far as every kind of run has it. */
export interface WantedChange
  extends RunSettings, Partial<Pick<RollingUpgradeSpec, 'downgrade' | 'restart' | 'strategy' | 'install'>> {
  /** The version that every node is to run; for a version switch, the feature level. */
  readonly to: string;
  readonly switch: RollingUpgradeSpec['switch'];
}

export interface PlanInput extends PlanFacts {
  readonly change: WantedChange;
}

/** What was seen of a cluster: a plan of any kind is made from it. */
export interface PlanFacts {
  readonly cluster: ClusterSpec;
  readonly view: ClusterView;
  /** For every node: what its host found of the target and of the version it runs now. */
  readonly artifacts: readonly ArtifactReport[];
  /** Node → the version that its host would start, by the host's own record. */
  readonly installed: Readonly<Record<NodeId, Observed<string | undefined>>>;
  /** Notes of the system on those who depend on the cluster; absent: none. */
  readonly notes?: readonly string[];
  /** What a rehearsal of a switchover has found; it counts where the plan has one. Absent: nothing. */
  readonly rehearsed?: readonly Obstacle[];
  /** Groups in which a run has ended in the middle of a change; absent: none. */
  readonly cutOff?: readonly GroupId[];
  readonly rules: VersionRules;
  /** The optional facets that the system has. */
  readonly capabilities: Capabilities;
  /** A cryptographic digest, hexadecimal: passed in, because planning is pure. */
  readonly digest: (text: string) => string;
}

/** Stands for a version or role that could not be learned, in tables only. */
export const notLearned = 'unknown';

/** The version of a node that has left: nothing is installed on it. */
export const removed = 'removed';

/** Every node of the cluster file, whether it was observed or not, and then any that only the observation has. */
export function planNodes({ cluster, change, view }: PlanInput): PlanNode[] {
  const declared = cluster.nodes.map((n) => ({ id: n.id, group: n.group }));
  const surplus = view.groups
    .flatMap((g) => g.nodes.map((n) => ({ id: n.id, group: g.id })))
    .filter((n) => !declared.some((d) => d.id === n.id));
  return [...declared, ...surplus].map(({ id, group }) => {
    const seen = findNode(view, id);
    return {
      ...(seen?.aside && { aside: seen.aside }),
      id,
      group: seen?.group ?? group,
      role: (seen && valueOf(seen.role)) ?? notLearned,
      from: (seen && valueOf(seen.version)) ?? notLearned,
      to: change.to,
    };
  });
}

/** Whether an updater of the user's installs the target: a node that joins is installed by the run in any case. */
export const isByCaller = ({ install, strategy }: Pick<WantedChange, 'install' | 'strategy'>): boolean =>
  install === 'by-caller' && strategy !== 'by-membership';

/** The input of a plan; if the plan moves the primary, with what the rehearsal of a switchover has found. */
export const withRehearsal = (input: PlanInput, moves: boolean): PlanInput =>
  moves && input.rehearsed
    ? { ...input, view: { ...input.view, obstacles: [...input.view.obstacles, ...input.rehearsed] } }
    : input;

type StopWindow = NonNullable<StopSafety['window']>;

/** The window that taking this node down opens, where the spec accepts it. */
export function acceptedStop(input: PlanInput, id: NodeId): StopWindow | undefined {
  const stop = findNode(input.view, id)?.stop;
  return stop?.verdict === 'hold' && stop.window && input.change.accept.includes(stop.window.name)
    ? stop.window
    : undefined;
}

/** What the spec accepts and this plan makes use of: windows that its steps open, and obstacles that it passes over. */
export function acceptedWindows(input: PlanInput, changes: readonly PlanNode[]): Plan['windows'] {
  const ofStops = changes.flatMap(({ id }) => acceptedStop(input, id) ?? []);
  return acknowledgedRisks(input.view.obstacles, input.change.accept, ofStops);
}

/** The blockers that `accept` acknowledges, together with `others`, merged by risk name. */
export function acknowledgedRisks(
  obstacles: readonly Obstacle[],
  accept: readonly string[],
  others: Plan['windows'] = [],
): Plan['windows'] {
  const found = [
    ...obstacles.flatMap(({ acceptAs, message }) =>
      acceptAs !== undefined && accept.includes(acceptAs) ? [{ name: acceptAs, risk: message }] : [],
    ),
    ...others,
  ];
  const names = [...new Set(found.map(({ name }) => name))].sort();
  // One name may stand for what several nodes risk.
  const risksOf = (name: string) => new Set(found.flatMap((f) => (f.name === name ? [f.risk] : [])));
  return names.map((name) => ({ name, risk: [...risksOf(name)].join('; ') }));
}

/** Every name that this cluster offers to be accepted now. */
export const acceptableNames = ({ view }: PlanInput): ReadonlySet<string> =>
  new Set(
    [
      ...view.obstacles.map((o) => o.acceptAs),
      ...view.groups.flatMap((g) => g.nodes.map((n) => n.stop.window?.name)),
    ].filter((name) => name !== undefined),
  );

/** A remedy, with the name under which the risk may be accepted instead. */
export function orAccept(remedy: string, name: string | undefined, risk?: string): string {
  if (name === undefined) return remedy;
  const bears = risk === undefined ? '' : ` Risk: ${risk}.`;
  return `${remedy} To proceed anyway, acknowledge the risk with \`--accept ${name}\` or in spec.accept.${bears}`;
}

/** The kinds of the routers between clients and nodes, in the order in which clients meet them. */
export const routersOf = ({ routing }: Pick<ClusterSpec, 'routing'>): string[] => [
  ...new Set([routing].flat().flatMap(({ kind }) => (kind === 'none' ? [] : kind))),
];
