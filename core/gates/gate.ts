import type { Direction } from '../kinds/major-upgrade/migration.js';
import { replicationName } from '../format.js';
import type { GroupId, NodeId, Position } from '../view.js';

/** `unknown` (also: stale, errored) never passes. */
export type Verdict = 'pass' | 'hold' | 'unknown';

/**
 * Every gate that is waited for. Each is a pure function of a fresh observation, see {@link judge} in judge.ts.
 */
export type Gate =
  /** Every node but those in `except` answers and serves. */
  | { readonly gate: 'cluster-healthy'; readonly group: GroupId; readonly except: readonly NodeId[] }
  /** Exactly one node of the group is a writable primary. */
  | { readonly gate: 'one-primary'; readonly group: GroupId }
  /** Nothing that forbids a run (a base backup in progress, paused replay) has come up since the plan. */
  | {
      readonly gate: 'no-obstacles';
      readonly group: GroupId;
      readonly accepted: readonly string[];
      readonly primaryStays?: true | undefined;
    }
  /** The system itself says that quorum and redundancy survive without this node, or the window is accepted. */
  | {
      readonly gate: 'quorum-without-node';
      readonly node: NodeId;
      readonly acceptedWindows: readonly string[];
    }
  /** Every other replica is in sync and within `maxLag`. */
  | {
      readonly gate: 'others-in-sync';
      readonly node: NodeId;
      readonly maxLag: number;
      readonly except: readonly NodeId[];
    }
  /** The versions that would run side by side are allowed together. */
  | { readonly gate: 'version-skew'; readonly group: GroupId; readonly versions: readonly string[] }
  /** No other node of the cluster is out of client routing. Answered from the run's state and the router. */
  | { readonly gate: 'nothing-else-drained'; readonly node: NodeId }
  /** Every client transaction that was there when the drain began, at `since`, has ended. */
  | { readonly gate: 'in-flight-finished'; readonly node: NodeId; readonly since: string }
  /** The node has applied everything the primary had. */
  | { readonly gate: 'lag-zero'; readonly node: NodeId }
  /** The node answers and serves in the role it should have. */
  | { readonly gate: 'node-healthy'; readonly node: NodeId }
  /** Without `version`: any. */
  | { readonly gate: 'version-reported'; readonly node: NodeId; readonly version?: string }
  /** Caught up, in sync, following the primary. */
  | { readonly gate: 'caught-up'; readonly node: NodeId }
  /** The node has been healthy and in sync without interruption for `forMs`. */
  | { readonly gate: 'soak-held'; readonly node: NodeId; readonly forMs: number }
  /** Before the fence: at least one of `candidates` is in sync, within `maxLag`, on the target version. */
  | {
      readonly gate: 'candidate-in-sync';
      readonly group: GroupId;
      readonly candidates: readonly NodeId[];
      readonly maxLag: number;
      readonly version: string;
    }
  /** After the fence: at least one of `candidates` has applied exactly the fence's position. */
  | {
      readonly gate: 'candidate-at-fence';
      readonly group: GroupId;
      readonly candidates: readonly NodeId[];
      readonly position: Position;
    }
  | { readonly gate: 'epoch-grew'; readonly group: GroupId; readonly node: NodeId; readonly above: number }
  /** Every node of `replicas` follows `primary` on its epoch. */
  | {
      readonly gate: 'replicas-follow';
      readonly group: GroupId;
      readonly primary: NodeId;
      readonly replicas: readonly NodeId[];
    }
  /** Every node of the group but those in `except` reports its version. */
  | {
      readonly gate: 'all-on-target';
      readonly group: GroupId;
      readonly versions: Readonly<Record<NodeId, string>>;
      readonly except?: readonly NodeId[];
    }
  /** The node itself is on this feature level: its data can be read by a program that knows no later one. */
  | { readonly gate: 'node-feature-level'; readonly node: NodeId; readonly level: string }
  /** The group and every node of it are on this feature level, and no downgrade is under way. */
  | { readonly gate: 'feature-level-active'; readonly group: GroupId; readonly level: string }
  /** Every node says itself that its running release understands this feature level. */
  | { readonly gate: 'feature-level-understood'; readonly group: GroupId; readonly level: string }
  /** The feature level of the group changed at one entry of its log, as every node says that says where. */
  | { readonly gate: 'feature-level-position'; readonly group: GroupId }
  /** A version that is to run in the group understands the feature level that the group is on now. */
  | {
      readonly gate: 'version-understands-level';
      readonly group: GroupId;
      readonly version: string;
      /** The feature levels that the version understands, as far as known. */
      readonly levels: readonly string[];
    }
  /** A learner that serves and is at most `maxLag` behind; an absolute distance. */
  | { readonly gate: 'learner-caught-up'; readonly node: NodeId; readonly maxLag: number }
  /** Of the whole cluster: each group has one primary, every node serves, and no replica lags more than `maxLag`. */
  | { readonly gate: 'replicas-caught-up'; readonly maxLag: number }
  /** Of a migration: the stream flows, and its receiver is at most `maxLag` behind. */
  | { readonly gate: 'stream-caught-up'; readonly direction: Direction; readonly maxLag: number };

export type GateName =
  | Gate['gate']
  | 'canary-replicated'
  | 'artifact-verified'
  | 'backup-verified'
  | 'copies-identical'
  | 'seed-verified'
  | 'storage-equal'
  | 'wire-unchanged'
  | 'copies-equal'
  | 'definitions-equal'
  | 'fence-intact'
  | 'approval';

/** The result of evaluating a gate, which is a health condition that must pass before or after a step. */
export interface GateVerdict {
  readonly name: GateName;
  /** The node to which the gate applies, if any. */
  readonly node?: NodeId;
  /**
   * `pass` if the condition is met, `hold` if it is not, or `unknown` if the observation is missing, stale or
   * failed. Only `pass` lets the run continue.
   */
  readonly verdict: Verdict;
  /** A description of the observed state. */
  readonly observed: string;
  /** A description of the required state. */
  readonly required: string;
  /** The time of the evaluation, in ISO 8601 format. */
  readonly at: string;
}

/** What a gate wants, as an operator reads it. `unit` is that of positions and lag, where it is known. */
export function requirement(gate: Gate, unit = ''): string {
  const lag = (most: number): string =>
    most === 0 ? 'no replication lag' : `a replication lag of at most ${`${most} ${unit}`.trim()}`;
  switch (gate.gate) {
    case 'cluster-healthy':
      return gate.except.length > 0
        ? `all nodes in group ${gate.group} except ${gate.except.join(', ')} are healthy`
        : `all nodes in group ${gate.group} are healthy`;
    case 'one-primary':
      return `group ${gate.group} has exactly one writable primary`;
    case 'no-obstacles':
      return gate.accepted.length > 0
        ? `there are no blockers other than acknowledged risks (${gate.accepted.join(', ')})`
        : 'there are no blockers';
    case 'quorum-without-node':
      return gate.acceptedWindows.length > 0
        ? `stopping ${gate.node} preserves quorum and redundancy, apart from acknowledged risks (${gate.acceptedWindows.join(', ')})`
        : `stopping ${gate.node} preserves quorum and redundancy`;
    case 'others-in-sync':
      return `all replicas except ${[gate.node, ...gate.except].join(', ')} are in sync with ${lag(gate.maxLag)} (special-purpose replicas, such as delayed replicas, are ignored)`;
    case 'version-skew':
      return `all nodes in group ${gate.group} are running version ${gate.versions.join(' or ')}`;
    case 'nothing-else-drained':
      return `no node other than ${gate.node} is drained`;
    case 'in-flight-finished':
      return `all client transactions that started on ${gate.node} before ${gate.since} have finished`;
    case 'lag-zero':
      return `${gate.node} has ${lag(0)}`;
    case 'node-healthy':
      return `${gate.node} is reachable and serving requests`;
    case 'version-reported':
      return `${gate.node} reports ${gate.version === undefined ? 'its version' : `version ${gate.version}`}`;
    case 'caught-up':
      return `${gate.node} is in sync with the primary and has ${lag(0)}`;
    case 'soak-held':
      return `${gate.node} remains healthy and in sync for ${gate.forMs} ms`;
    case 'candidate-in-sync':
      return `at least one promotion candidate (${gate.candidates.join(', ')}) is an in-sync replica on version ${gate.version} with ${lag(gate.maxLag)}`;
    case 'candidate-at-fence':
      return `at least one promotion candidate (${gate.candidates.join(', ')}) has replayed up to exactly ${gate.position.text}`;
    case 'epoch-grew':
      return `${gate.node} is the only primary in group ${gate.group}, and its epoch (timeline or term) is greater than ${gate.above}`;
    case 'replicas-follow':
      return gate.replicas.length > 0
        ? `every replica (${gate.replicas.join(', ')}) is reachable and replicating from ${gate.primary} in the current epoch (timeline or term)`
        : `${gate.primary} is the only primary in group ${gate.group}`;
    case 'node-feature-level':
      return `${gate.node} is at feature level ${gate.level}`;
    case 'feature-level-active':
      return `group ${gate.group} and all its nodes are at feature level ${gate.level}, and no downgrade is in progress`;
    case 'feature-level-understood':
      return `all nodes in group ${gate.group} support feature level ${gate.level}`;
    case 'feature-level-position':
      return `all nodes in group ${gate.group} changed feature level at the same position in the replication log`;
    case 'version-understands-level':
      return `version ${gate.version} supports the current feature level of group ${gate.group}`;
    case 'learner-caught-up':
      return `${gate.node} is a learner with ${lag(gate.maxLag)}`;
    case 'replicas-caught-up':
      return `there is exactly one primary, all nodes are healthy, and each replica has ${lag(gate.maxLag)}`;
    case 'stream-caught-up':
      return `${replicationName(gate.direction)} is running with ${lag(gate.maxLag)}`;
    case 'all-on-target':
      return Object.entries(gate.versions)
        .filter(([id]) => gate.except?.includes(id) !== true)
        .map(([id, version]) => `${id} is running version ${version}`)
        .join(', ');
  }
}
