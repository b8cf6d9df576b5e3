import type { ControlInput, RunSpec } from '../../../core/index.js';
import { stepIdOf } from '../../../core/plan/step-name.js';
import { controlText, startText } from '../../../core/policy/signed-text.js';
import type { Policy, Signer } from '../../../core/policy/spec.js';
import { type RequestVerdict, isRestricted, type Signed, stepActions } from '../../../core/policy/state.js';
import { requestIdsOf } from '../../../adapters/temporal/runs.js';
import { bareKey, findSigningKey } from '../../../adapters/util/ssh-signature.js';
import type { GuardedCall } from '../guarded-call.js';
import { authorizationOf, type Grant, policiesOf, readGrant, sealGrant } from './grant.js';
import { isCheckStep } from '../../../core/hooks/check-steps.js';

const validForMs = 3_600_000;
const maxClockSkewMs = 300_000;

const signersOf = ({ approvers = [], starters = [] }: Policy): Signer[] => [...approvers, ...starters];

/** A key can be listed under several names. */
async function findSigners(
  policies: readonly Policy[],
  text: string,
  { signature }: Signed,
): Promise<Signer[]> {
  if (typeof signature !== 'string') return [];
  const signers = policies.flatMap(signersOf);
  const key = await findSigningKey(
    text,
    signature,
    signers.map((signer) => signer.key),
  );
  return signers.filter((signer) => bareKey(signer.key) === key);
}

function whyExpired({ signedAt = 'an unknown time' }: Signed): string | undefined {
  const age = Date.now() - Date.parse(signedAt);
  return age >= -maxClockSkewMs && age <= validForMs
    ? undefined
    : `the signature is valid for one hour from ${signedAt}, and the worker's time is ${new Date().toISOString()}`;
}

/** Returns the verified starter, or the reason that there is none. */
export async function verifyStart(
  call: GuardedCall,
  spec: RunSpec,
  previous: Grant | undefined,
): Promise<Pick<Grant, 'starter'> & { readonly problem?: string }> {
  const claim = authorizationOf(call)?.starter;
  if (claim?.signature === undefined) return { problem: 'the start is not signed' };
  const { requests = [], signedAt } = claim;
  const policies = policiesOf(call);
  const signers = await findSigners(policies, startText(requests, signedAt), claim);
  const isListed = policies.every(
    (policy) => policy.preventSelfApproval !== true || signersOf(policy).some((s) => signers.includes(s)),
  );
  if (signers.length === 0 || !isListed || !requestIdsOf(spec).every((id) => requests.includes(id)))
    return { problem: 'the signature is for a different request, or its key is not in the policy' };
  // A later pipeline stage can be planned days after the start.
  const wasVerified = signedAt !== undefined && previous?.starter?.signedAt === signedAt;
  const problem = wasVerified ? undefined : whyExpired(claim);
  return problem === undefined ? { starter: { names: signers.map((s) => s.name), signedAt } } : { problem };
}

export async function verifyRequest(call: GuardedCall): Promise<RequestVerdict> {
  const { action, payload: request } = call.input as { action: string; payload: ControlInput };
  const grant = await readGrant(call);
  // The caller must not omit a cluster or add one, because that would change the list of approvers.
  const names = new Set(call.clusters.map(({ name }) => name));
  if (grant?.clusters.length !== names.size || !grant.clusters.every((name) => names.has(name)))
    return { rejection: 'the run has no plan from a worker with this inventory' };
  if (
    stepActions.includes(action) &&
    (typeof request.step !== 'string' || request.planHash !== grant.planHash)
  )
    return { rejection: `a signed request must have "step" and the "planHash" ${grant.planHash}` };

  const policies = policiesOf(call);
  const signers = await findSigners(policies, controlText(action, grant, request), request);
  const [signer] = signers;
  if (!signer)
    return { rejection: 'the signature is for a different run or request, or its key is not in the policy' };
  const rejection =
    whyExpired(request) ??
    (isRestricted(action, request) ? whyNotApprover(policies, signers, grant) : undefined);
  if (rejection !== undefined) return { rejection };
  return { signer: signer.name, grant: sealGrant(call, withRequest(grant, action, request)) };
}

function whyNotApprover(
  policies: readonly Policy[],
  signers: readonly Signer[],
  { starter }: Grant,
): string | undefined {
  if (policies.some(({ approvers }) => approvers?.every((approver) => !signers.includes(approver))))
    return `${signers[0]?.name ?? ''} is not in policy.approvers`;
  // Both lists have every name of their key, so this finds the same key as well as another key of the same person.
  const self = signers.find(({ name }) => starter?.names.includes(name));
  return self && policies.some((policy) => policy.preventSelfApproval)
    ? `${self.name} started this run, and policy.preventSelfApproval requires a different approver`
    : undefined;
}

function withRequest(grant: Grant, action: string, { step = '', calendars }: ControlInput): Grant {
  switch (action) {
    case 'approve': {
      const id = stepIdOf(step, grant.firstStep);
      return {
        ...grant,
        gated: grant.gated.map((s) => (s.id === id ? { approvedAt: Date.now(), ...s } : s)),
      };
    }
    case 'proceed':
      return { ...grant, proceededAt: Date.now() };
    case 'reschedule':
      return { ...grant, calendars: [...grant.calendars, calendars?.cluster ?? {}] };
    case 'skip':
      return isCheckStep(step) ? grant : { ...grant, hasSkipped: true };
    default:
      return grant;
  }
}
