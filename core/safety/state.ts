import type { FollowUp } from '../ports/consumers.js';
import type { NodeId } from '../view.js';
import type { BackupRequest } from '../ports/backup-tool.js';

/* What plans, runs and histories store for the safety rules. None of it contains a secret or a digest of one. */

/** What a plan observed for the safety rules. The plan hash does not cover it. */
export interface PlannedSafety {
  /** Whether the system reports facts about its nodes. */
  readonly comparesNodes: boolean;
  /** The facts that a restart is expected to change, each with its current value as displayed. */
  readonly changes: readonly string[];
  /** The names of the health checks that pass. */
  readonly working: readonly string[];
  /** What the system declines or could not read, with the reasons. */
  readonly unverified: readonly string[];
}

/**
 * The state of a node before its restart, expressed as its differences from a node that keeps running. Secrets can
 * therefore be compared afterward without being stored.
 */
export interface RestartBaseline {
  readonly node: NodeId;
  /** Without a reference, only the presence of a secret can be verified. */
  readonly reference?: NodeId;
  /** The displayed values of the facts that differed. */
  readonly differing: Readonly<Record<string, string>>;
  /** The facts that are not compared: unread, pending on either node, or listed in `setInUpgrade`. */
  readonly pending: readonly string[];
}

export interface SafetyState {
  /** The backup of the new version in a major upgrade. */
  backupRequest?: BackupRequest;
  /** The restart in progress. `hasRestarted` is set from the first attempt to verify it. */
  restart?: (RestartBaseline & { hasRestarted?: true }) | undefined;
  /** The nodes that stop together, and that have yet to be verified. */
  jointRestart?: RestartBaseline[];
  /** The health checks that failed most recently. A `skip` covers only these. */
  damaged?: readonly string[];
  /** What the run could not verify, in addition to what its plan lists. */
  unverified?: readonly string[];
}

export interface Exemptions {
  readonly accept: readonly string[];
  /** The run's "not verified" list. If it is set, any other failed read blocks the run. */
  readonly unverified?: readonly string[];
}

export interface NodeCheck extends Exemptions {
  readonly node: NodeId;
  /** The promotion candidates, if the node is about to hand over the writes. */
  readonly candidates: readonly NodeId[];
  readonly changes: PlannedSafety['changes'];
  /** Whether the purpose of the run is to apply edited files. */
  readonly appliesEdits: boolean;
  /** Whether the run changes no files itself, so that only the operator's edits can change a node. */
  readonly onlyRestarts?: boolean;
  /** Whether all other nodes stop too. */
  readonly isJoint?: boolean;
}

export interface SafetyActivities<Target> {
  /** Throws unless the node would come back the same from a restart, and each candidate can replace it. */
  checkNodeFacts(
    input: Target & NodeCheck,
  ): Promise<{ unverified: readonly string[]; baseline?: RestartBaseline | undefined }>;
  /** Throws unless the node came back the same. */
  verifyNodeFacts(
    input: Target & Exemptions & { baseline: RestartBaseline },
  ): Promise<{ unverified: readonly string[] }>;
  /** Throws if a reload would make the nodes differ. */
  checkReload(
    input: Target & { accept: readonly string[]; candidates: readonly NodeId[] },
  ): Promise<{ unverified: readonly string[] }>;
  /** Waits until the `working` checks pass, and returns those that do not. */
  findDamage(
    input: Target & { accept: readonly string[]; working: readonly string[]; timeoutMs: number },
  ): Promise<{
    readonly damaged: readonly string[];
    readonly unexpected: readonly FollowUp[];
    readonly acknowledged: readonly FollowUp[];
  }>;
}
