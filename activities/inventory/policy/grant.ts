import type { PlanNode, RunState } from '../../../core/index.js';
import type { ApprovalPoint, Policy } from '../../../core/policy/spec.js';
import type { Authorization } from '../../../core/policy/state.js';
import type { Calendar } from '../../../core/schedule/calendar.js';
import type { GuardedCall } from '../guarded-call.js';

/** An upgrade by membership is separate, because it can remove members. */
export type GrantKind = RunState['kind'] | 'MembershipUpgrade';

/** A step that the policy requires an approval for. */
export interface GatedStep {
  readonly id: string;
  readonly point: ApprovalPoint;
  readonly group?: string;
  readonly approvedAt?: number;
}

/**
 * The facts that workers have established about a run: its plan, its starter and its signed requests. Workflow code
 * can present an older grant of the same run, so an update may only add permissions. Times are Unix milliseconds.
 */
export interface Grant {
  /** The ID of the first workflow execution. */
  readonly run: string;
  /** The cluster that signatures name. In a pipeline, this is the cluster of the first stage. */
  readonly cluster: string;
  /** The planned cluster, or the source and target of a major upgrade. */
  readonly clusters: readonly string[];
  readonly kind: GrantKind;
  readonly planHash: string;
  readonly plannedAt: number;
  readonly isRefused: boolean;
  readonly firstStep?: string;
  readonly nodes: readonly Pick<PlanNode, 'id' | 'role' | 'from' | 'to' | 'joins'>[];
  /** The standalone server that a growth converts. */
  readonly seed?: string;
  readonly levels?: { readonly from: string; readonly to: string };
  /** The settings and decisions that the approvals of an in-place upgrade apply to. */
  readonly inPlace?: { readonly document: object; readonly layout: object };
  /** The maintenance task, and the nodes on which the plan runs it. */
  readonly task?: { readonly name?: string; readonly nodes: readonly string[] };
  readonly risks: readonly string[];
  readonly gated: readonly GatedStep[];
  /** All names of the key that signed the start, and the time in the signed text. */
  readonly starter?: { readonly names: readonly string[]; readonly signedAt?: string };
  /** The calendars that signed `reschedule` requests have set for `cluster`. */
  readonly calendars: readonly Calendar[];
  readonly proceededAt?: number;
  /** Set by a signed `skip`, which in a major upgrade abandons an unreachable cluster. */
  readonly hasSkipped?: true;
}

const purpose = 'policy-grant';

export const sealGrant = ({ sealer }: GuardedCall, grant: Grant): string => sealer.seal(purpose, grant);

export const authorizationOf = ({ input }: GuardedCall): Authorization | undefined =>
  input['authorization'] ?? undefined;

export async function readGrant(call: GuardedCall): Promise<Grant | undefined> {
  const grant = call.sealer.unseal(purpose, authorizationOf(call)?.grant) as Grant | undefined;
  return grant && grant.run === (await call.caller()).firstRunId ? grant : undefined;
}

/** A major upgrade involves two clusters and must satisfy both policies. */
export const policiesOf = ({ clusters }: Pick<GuardedCall, 'clusters'>): Policy[] =>
  clusters.flatMap(({ policy }) => policy ?? []);

export const requiresSignatures = (call: GuardedCall): boolean =>
  policiesOf(call).some(({ approvers }) => approvers !== undefined);
