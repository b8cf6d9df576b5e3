import type { SafetyDeclaration } from '../safety/rules.js';
import type { ClusterSpec } from '../spec.js';
import type { NodeId } from '../view.js';
import type { EffectContext } from './context.js';
import type { RiskName } from '../codes.js';

/** Reports the facts with which the engine enforces the safety rules. A system compares nothing itself. */
export interface SafetyFacet {
  readonly rules: SafetyDeclaration;
  /**
   * Returns the state of a running node that is not replicated. Read-only.
   * @throws If the server does not respond. A missing permission belongs in `unread` instead.
   */
  readNode(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<NodeFacts>;
  /**
   * Returns what currently works, apart from replication.
   * @param expected The checks that passed in the plan. Without it, this is a plan, and the call must be read-only.
   */
  readHealth?(cluster: ClusterSpec, ctx: EffectContext, expected?: readonly string[]): Promise<Health>;
  /** A sentence that tells the operator how to change a fact permanently. */
  readonly howToChange: Readonly<Partial<Record<FactKind, string>>>;
  /** Replaces `CANDIDATE_DIFFERS` with a code that was released earlier. */
  readonly differenceCode?: 'PG_CANDIDATE_SETTING';
}

export type FactKind = 'setting' | 'user' | 'module' | 'path';

/** The name of a fact is also the risk with which an operator acknowledges a difference. */
export type FactName = `${FactKind}/${string}`;

/** Facts can contain secrets, so they never leave the activity that reads them. */
export interface NodeFacts {
  readonly facts: Readonly<Partial<Record<FactName, Fact>>>;
  /** Default values can differ between nodes that report different versions. */
  readonly version?: string | undefined;
  /** Whether a fact is missing only because this version does not have it. */
  readonly isUnsupported?: (name: FactName) => boolean;
  /** The facts that this version lacks, and that rollgate or the operator may have to set in an upgrade. */
  readonly setInUpgrade?: readonly FactName[];
  /** Nodes with different notations print the same state differently, and are compared by `Fact.portable`. */
  readonly notation?: string;
  /** Whether the next start reads files that rollgate cannot find, so that `Fact.next` misses their edits. */
  readonly hidesEdits?: boolean;
  /** The reason why the node would not start with its current files. */
  readonly startFailure?: string | undefined;
  readonly unread?: readonly Unread[];
}

export interface Fact {
  /** The value in use, or `undefined` if only the next start creates the fact. */
  readonly value: string | undefined;
  readonly treatment: Treatment;
  /** Whether the value may be displayed and stored. Free text can contain credentials. */
  readonly isPublic?: boolean;
  readonly isDefault?: boolean;
  /** The entry in the configuration files, if its spelling can differ from `value`. */
  readonly configured?: string | undefined;
  /** The part of `value` that does not depend on the notation. */
  readonly portable?: string | undefined;
  /** The named parts of a value that is not public. Messages name the parts that differ. */
  readonly parts?: Readonly<Record<string, string>>;
  /** Set if a restart can change the value. */
  readonly next?: PendingValue | undefined;
}

/**
 * - `block`: the value must be the same on all candidates, and survive a restart.
 * - `per-node`: the value must only survive a restart.
 * - `note`: the plan mentions a difference, which affects only performance or logging.
 * - `ignore`: the value changes with the node's role, or has a check of its own.
 */
export type Treatment = 'block' | 'per-node' | 'note' | 'ignore';

interface PendingValue {
  /** `undefined` if the files do not define the fact. */
  readonly value: string | undefined;
  /**
   * - `edit`: the files were changed.
   * - `runtime`: the value in use may have been set at runtime, and never saved.
   * - `side-effect`: the value may change, for example because of another pending change.
   */
  readonly cause: 'edit' | 'runtime' | 'side-effect';
  /** Whether a reload also applies the value. Any run can reload any node. */
  readonly isReloadable?: boolean;
}

/** Something that could not be read. The plan and the report list it as not verified. */
export interface Unread {
  readonly what: string;
  /** The cause, and any permission to add. */
  readonly reason: string;
  /**
   * Set if a read failed, and lists the kinds of fact that are therefore not compared. Such a failure blocks a run
   * whose plan did not have it.
   */
  readonly kinds?: readonly FactKind[];
}

export interface Health {
  readonly checks: readonly HealthCheck[];
  readonly unread?: readonly Unread[];
}

export interface HealthCheck {
  /** States what works, as in "no keys are evicted". It identifies the check throughout a run. */
  readonly name: string;
  readonly problem?: HealthProblem | undefined;
}

export interface HealthProblem {
  readonly message: string;
  /** An imperative phrase without a final period, as in a follow-up task. */
  readonly remedy: string;
  /** Set if waiting cannot resolve the problem. */
  readonly isPermanent?: boolean;
  /** The risks that cause the problem. If all were acknowledged, it becomes a follow-up task. */
  readonly risks?: readonly RiskName[];
}
