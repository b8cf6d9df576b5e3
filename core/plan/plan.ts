import type { GrowthProspect } from '../ports/growth.js';
import type { ClusterSpec, FormationStage } from '../spec.js';
import type { Aside, GroupId, NodeId } from '../view.js';
import type { Capabilities } from './capabilities.js';

/**
 * What it costs to undo a step: `free` nothing was changed for clients; `re-roll` the same procedure to the
 * former version; `cut-back` switch back to a copy kept current; `take-out` a new node leaves again;
 * `restore` from a backup; `none` not at all.
 */
export type Reversibility = 'free' | 're-roll' | 'cut-back' | 'take-out' | 'restore' | 'none';

export type StepId = string;

export type StepAction =
  | { readonly kind: 'prepare' }
  | { readonly kind: 'replace'; readonly node: NodeId; readonly from: string; readonly to: string }
  | {
      readonly kind: 'switchover';
      readonly group: GroupId;
      readonly from: NodeId;
      readonly candidates: readonly NodeId[];
    }
  | {
      readonly kind: 'switch';
      readonly group: GroupId;
      readonly from: string;
      readonly to: string;
      readonly how: SwitchKind;
      /** by-last-node: the node whose replacement raises the feature level. */
      readonly last?: NodeId;
    }
  /** One command changes the feature level of all nodes. */
  | { readonly kind: 'switch'; readonly how: 'by-command'; readonly from: string; readonly to: string }
  | { readonly kind: 'form'; readonly stage: FormationStage; readonly node: NodeId }
  | { readonly kind: 'migrate'; readonly step: StepId }
  | { readonly kind: 'drain' | 'rejoin' | 'join' | 'change' | 'restart' | 'return'; readonly node: NodeId }
  | { readonly kind: 'accept' }
  | { readonly kind: 'finish' };

/**
 * `by-last-node`: the system raises the feature level by itself when its last node changes; `lower`: it is told to go to a
 * lower level before its nodes do; `cancel`: a downgrade under way is withdrawn.
 */
export type SwitchKind = 'by-last-node' | 'lower' | 'cancel';

/** One step of a plan. */
export interface PlanStep {
  /**
   * The step ID, such as `prepare`, `replace/<node>`, `switchover/<group>`, `switch/<group>`,
   * `cancel/<group>`, `switch`, `drain/<node>` or `finish`.
   */
  readonly id: StepId;
  readonly title: string;
  /** The operation and its parameters, as structured data. */
  readonly action: StepAction;
  /** How the step can be rolled back. `none` means that the step is irreversible. */
  readonly reversibility: Reversibility;
  /** The names of the gates (health conditions) that must pass for this step. */
  readonly gates: readonly string[];
  /** Whether the step requires approval before it starts. */
  readonly approval: boolean;
  /** Descriptions of the step's actions, in execution order. */
  readonly effects: readonly string[];
}

export interface Refusal {
  readonly code: string;
  readonly node?: NodeId;
  readonly message: string;
  readonly remedy: string;
  /** The name under which the spec may accept it, where it can be accepted. */
  readonly acceptAs?: string;
  /** Distinguishes the cases of one code, so that programs need not match the message. */
  readonly cause?: string;
}

export interface PlanNode {
  readonly id: NodeId;
  readonly group: GroupId;
  readonly role: string;
  readonly from: string;
  readonly to: string;
  /** The feature level that the node is on, in the plan of a version switch. */
  readonly level?: string;
  /** In the plan of a growth. */
  readonly joins?: 'add' | 'rebuild' | 'no';
  /** What the node serves from, in the plan of a change of storage. */
  readonly storage?: string;
  /** Absent: it is a replica like others, or the primary. */
  readonly aside?: Aside;
}

/** The steps that a run will perform, or the failed checks that prevent it from starting. */
export interface Plan {
  /**
   * `possible` if the run can start, `refused` if a check failed, or `done` if every node is already in the
   * target state and nothing would be restarted.
   */
  readonly kind: 'possible' | 'done' | 'refused';
  /**
   * The first 16 hexadecimal digits of a SHA-256 hash of the plan's configuration, nodes, steps and risks. An
   * approval is valid only for this hash.
   */
  readonly hash: string;
  readonly cluster: string;
  readonly system: string;
  /** The target version, or a short description for operations that have no target version. */
  readonly target: string;
  readonly nodes: readonly PlanNode[];
  /** The steps, in execution order. */
  readonly steps: readonly PlanStep[];
  /** The failed checks. */
  readonly refusals: readonly Refusal[];
  /**
   * The replication groups in which an earlier run left a change incomplete. A new run recovers these groups
   * and then recomputes the plan.
   */
  readonly cutOff?: readonly GroupId[];
  /**
   * The acknowledged risks, such as possible data loss, that apply to this plan. These entries are unrelated
   * to maintenance windows.
   */
  readonly windows: readonly { readonly name: string; readonly risk: string }[];
  /** Additional information and warnings for the operator. */
  readonly notes: readonly string[];
  /** The entries of `notes` that need no attention. Text output shows them only with `--verbose`. */
  readonly routineNotes?: readonly string[];
  /** What clients can expect during the run, in sentences. Absent in plans from version 0.1.0. */
  readonly clientImpact?: readonly string[];
  /** The system capabilities available to the run. Plans from earlier releases may omit this field. */
  readonly means?: Capabilities;
  /** The feature levels of the current and target versions, if the plan involves feature levels. */
  readonly levels?: { readonly from: string; readonly to: string };
  /**
   * Maps each version to the feature levels that it is known to support. This field applies to systems whose
   * feature level is changed by a command.
   */
  readonly understands?: Readonly<Record<string, readonly string[]>>;
  /** The cluster's `artifacts` entries. Digests that the cluster file omits are filled in from the hosts. */
  readonly artifacts?: ClusterSpec['artifacts'];
  /**
   * System-specific details for adding nodes. `install` lists the nodes on which the cluster's version is not
   * yet installed.
   */
  readonly growth?: Pick<GrowthProspect, 'joinsAs' | 'before'> & {
    readonly install: readonly NodeId[];
    /** The nodes that an earlier run only partially added. */
    readonly begun?: readonly NodeId[];
    /** Only the new nodes are restarted, so there is no switchover. */
    readonly primaryStays?: true;
  };
  /** Details of a storage change. `halfway` lists the nodes whose cutover was interrupted. */
  readonly storage?: { readonly stopsNode: boolean; readonly halfway: readonly NodeId[] };
  /**
   * The first irreversible step, if any. In a cluster formation, this includes a step that can be undone only
   * by restoring a backup.
   */
  readonly pointOfNoReturn?: StepId;
  /** Set if downgrading a node to its previous version is impossible or is not known to work. */
  readonly rollback?: 'unknown' | 'impossible';
  /** The time at which the cluster was observed for this plan, in ISO 8601 format. */
  readonly observedAt: string;
}

/**
 * The plans for all stages of a pipeline. The first stage is planned from the observed state of the cluster.
 * Each later stage is planned from the expected result of the preceding stages.
 */
export interface PipelinePlan {
  /** The overall result. See `Plan.kind`. */
  readonly kind: Plan['kind'];
  /** The first 16 hexadecimal digits of a SHA-256 hash that covers the plans of all stages. */
  readonly hash: string;
  readonly stages: readonly { readonly name: string; readonly plan: Plan }[];
  /** The stage and step after which earlier changes can no longer be rolled back. */
  readonly pointOfNoReturn?: { readonly stage: string; readonly step: StepId };
}

export type { ArtifactReport } from '../ports/node/software.js';

/** Version paths are data: one row a rule, each with its reason and source. */
export type VersionRow =
  | {
      readonly kind: 'known-bad';
      /** Inclusive bounds. */
      readonly from: string;
      readonly to: string;
      readonly reason: string;
      readonly source: string;
    }
  | {
      readonly kind: 'waypoint';
      /** Applies to nodes on a version in [from, below) that go to `series`. */
      readonly from: string;
      readonly below: string;
      readonly series: string;
      readonly via: string;
      readonly reason: string;
      readonly source: string;
    };

export interface VersionRules {
  /** How many leading components of a version name its series (PostgreSQL 1: `17`; etcd 2: `3.5`). */
  readonly seriesDepth: number;
  /** Whether a rolling upgrade may go to the next series or must stay in its own. */
  readonly step: 'same-series' | 'adjacent-series';
  /** Whether an earlier release runs on data that a later one has used. Absent: unknown, which plans say. */
  readonly reversible?: 'always' | 'within-series' | 'never';
  /** All series in their order, where one was left out; absent: the next one has the next number. */
  readonly order?: readonly string[];
  /** Said when the target is out of reach. */
  readonly beyond: {
    readonly code: string;
    readonly reason: string;
    readonly remedy: string;
    readonly source: string;
  };
  readonly rows: readonly VersionRow[];
  /** The day (ISO 8601) up to which the project's own notes are in `rows`, and where the later ones are; absent: nobody has said. */
  readonly asOf?: { readonly day: string; readonly notes: string };
  /**
   * Series → the feature levels that its releases understand, where a command changes the level and not the last node;
   * absent: nobody has said.
   */
  readonly understands?: Readonly<Record<string, readonly string[]>>;
  /** The nodes agree on a feature level, which is the series of their version; absent: they have none. */
  readonly levels?: {
    /** Whether the system has a way down to the feature level before, so that a switch can be undone. */
    readonly lowered: 'by-command' | 'never';
    /** The lowest version that knows the way down to the series before its own. */
    readonly lowerFrom: string;
    /** Whether a new member on the lower version may join while the feature level is being downgraded; absent: it may not. */
    readonly joinsWhileDowngrading?: boolean;
    readonly source: string;
  };
}
