import { counted } from '../../format.js';
import type { WaveSpec } from '../spec.js';
import { type ActionOutcome, getOwn, type TrainCluster } from '../state.js';
import { shortList } from '../text.js';
import { addAction, type Draft, logEvent, planInputDigester, progressOf, updateCluster } from './draft.js';
import { hasUnrelatedRun } from './index-clusters.js';
import { queueNotification } from './messages.js';
import { describeGoal, operationOf, trainTarget, wordsOf } from '../operation.js';

/*
 * All clusters in a wave are planned first and then approved together. An approval covers the hash of each
 * cluster's plan, so a changed plan must be approved again.
 */

const maxConcurrentPlans = 10;
/**
 * An older plan is recomputed before its run starts. The limit exceeds the timeout of the planning activity.
 */
const maxPlanAgeMs = 1_200_000;

const planOf = (draft: Draft, cluster: string) => progressOf(draft, cluster).terms;

export const noPlan = { terms: undefined };

export function hasFreshPlan(draft: Draft, cluster: string): boolean {
  const plan = planOf(draft, cluster);
  return plan !== undefined && draft.now - Date.parse(plan.at) <= maxPlanAgeMs;
}

function hasApprovedPlan(draft: Draft, cluster: string): boolean {
  const plan = planOf(draft, cluster);
  return plan !== undefined && plan.hash === getOwn(draft.operatorRequests.approved, cluster);
}

export function requestPlan(draft: Draft, member: TrainCluster): void {
  const { name: cluster } = member;
  const { attempt = 1 } = progressOf(draft, cluster);
  const title = `Plan the ${wordsOf(draft.train.spec).noun} of ${cluster}`;
  const inputDigest = planInputDigester(draft)(member);
  addAction(draft, { kind: 'plan', title, cluster, attempt, of: inputDigest, at: draft.at });
}

/**
 * Returns the clusters whose current plan is approved. Plans the others, and requests
 * approval when all plans are ready.
 */
export function collectApproved(
  draft: Draft,
  wave: WaveSpec,
  pending: readonly TrainCluster[],
  mayStart: boolean,
): TrainCluster[] {
  const unplanned: TrainCluster[] = [];
  const unapproved: string[] = [];
  const approved: TrainCluster[] = [];
  const inputDigest = planInputDigester(draft);
  for (const cluster of pending) {
    const plan = planOf(draft, cluster.name);
    const matchesDocuments = plan?.of === inputDigest(cluster);
    if (!matchesDocuments) {
      if (!hasUnrelatedRun(progressOf(draft, cluster.name))) unplanned.push(cluster);
    } else if (hasApprovedPlan(draft, cluster.name)) {
      approved.push(cluster);
      // The risks are needed only for the approval request. Drop them to keep the state small.
      if (plan.risks) updateCluster(draft, cluster.name, { terms: { ...plan, risks: undefined } });
    } else unapproved.push(cluster.name);
  }
  if (unplanned.length > 0) {
    const plansInFlight = draft.actionsInFlight.filter((a) => a.kind === 'plan').length;
    const capacity = mayStart ? Math.max(0, maxConcurrentPlans - plansInFlight) : 0;
    const idle = unplanned.filter((c) => !draft.clustersWithAction.has(c.name));
    for (const cluster of idle.slice(0, capacity)) requestPlan(draft, cluster);
    const text = `planning ${counted(unplanned.length, 'cluster')} in wave ${wave.name} before requesting approval`;
    draft.progress.waits.push({ kind: 'plans', text });
  } else if (unapproved.length > 0) requestApproval(draft, wave, unapproved);
  return approved;
}

function requestApproval(draft: Draft, { name: wave }: WaveSpec, clusters: readonly string[]): void {
  const { train, progress } = draft;
  const plans = clusters.flatMap((name) => planOf(draft, name) ?? []);
  const hash = draft
    .digest(JSON.stringify([trainTarget(train.spec), wave, plans.map((p) => p.hash)]))
    .slice(0, 16);
  const previous = train.progress.approval;
  progress.approval = { wave, hash, clusters, since: previous?.hash === hash ? previous.since : draft.at };
  const risks = [...new Set(plans.flatMap((p) => p.risks ?? []))];
  const from = operationOf(train.spec).version
    ? ` from ${shortList([...new Set(plans.map((p) => p.from))])}`
    : '';
  const text = `wave ${wave} requires approval to ${describeGoal(train.spec, shortList(clusters) + from)}${risks.length === 0 ? '' : ` (risks: ${risks.join(', ')})`}`;
  const commands = [`rollgate train approve ${train.spec.name} --wave ${wave} --plan-hash ${hash}`];
  progress.waits.push({ kind: 'approval', text, commands });
  if (previous?.hash === hash) return;
  logEvent(draft, text);
  queueNotification(draft, 'approval-wanted', hash, `is waiting: ${text}`, commands);
}

export function recordPlan(
  draft: Draft,
  member: TrainCluster,
  { from: versions, risks }: Extract<ActionOutcome, { kind: 'planned' }>,
  requestedAt: string,
): void {
  const { name: cluster } = member;
  const wasApproved = hasApprovedPlan(draft, cluster);
  const inputDigest = planInputDigester(draft)(member);
  const hash = draft.digest(JSON.stringify([cluster, inputDigest, versions, risks])).slice(0, 10);
  const plan = { hash, of: inputDigest, at: requestedAt, from: versions.join(', ') };
  updateCluster(draft, cluster, { terms: risks.length > 0 ? { ...plan, risks } : plan });
  if (!wasApproved || hasApprovedPlan(draft, cluster)) return;
  logEvent(draft, `The plan for ${cluster} changed after it was approved, so a new approval is required`);
  // The cause often affects several clusters, and replanning them together requires only one new approval.
  for (const { name } of draft.train.fleet.clusters.filter((c) => c.wave === member.wave)) {
    const isStale = hasApprovedPlan(draft, name) && !hasFreshPlan(draft, name);
    if (isStale && progressOf(draft, name).status === 'pending') updateCluster(draft, name, noPlan);
  }
}
