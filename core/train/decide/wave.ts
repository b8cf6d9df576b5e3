import type { WaveSpec } from '../spec.js';
import { isInProgress, getOwn, type TrainCluster } from '../state.js';
import { counted } from '../../format.js';
import { shortList } from '../text.js';
import { antiAffinityKeys } from './forecast.js';
import { isFresh, startWithinMs } from './update-progress.js';
import { queueNotification } from './messages.js';
import { type StartSlot, createSlotFinder, medianRunMs } from './start-slots.js';
import type { IndexedDraft } from './index-clusters.js';
import {
  addAction,
  calendarsDigest,
  updateCluster,
  planInputDigester,
  iso,
  logEvent,
  progressOf,
  currentStatus,
  formatTrainTime,
  type Draft,
} from './draft.js';

/*
 * Advances the current wave of a release train. If the wave requires approval, all its clusters are planned
 * first and approved together. Runs then start within the concurrency limit (`atOnce`), the anti-affinity
 * labels (`apart`) and the maintenance windows.
 *
 * The module reads the stored state (`draft.train`) and adds actions for the workflow to execute, at most
 * one per cluster at a time (`draft.occupied`). In a wave with approval, a pending cluster's plan summary
 * (`terms`) determines its next action:
 *
 *   `terms`                                 next action
 *   absent, or made from other documents    plan
 *   hash is not in `wanted.approved`        request approval, when the other plans are ready
 *   approved, but too old (`isFresh`)       plan again; an unchanged hash remains approved
 *   approved and fresh                      start the cluster's run (upgrade workflow)
 *
 * A cluster with `busySince` waits for a run that this train did not start. Such clusters, and all that are
 * in progress, are among `draft.notable`.
 */

const maxConcurrentPlans = 10;

/**
 * Adds the next plan and start actions of an unfinished wave.
 * @param mayStart If false, nothing is planned or started, but the reasons for waiting are still recorded.
 */
export function advanceWave(
  draft: IndexedDraft,
  wave: WaveSpec,
  pending: readonly TrainCluster[],
  mayStart: boolean,
): void {
  // A pending cluster is in `notable` only if an unrelated run is in progress on it.
  const busy = draft.notable
    .filter((c) => c.wave === wave.name && currentStatus(draft, c.name) === 'pending')
    .map((c) => c.name);
  if (busy.length > 0) {
    const text = `a run that this train did not start is in progress on ${shortList(busy)}`;
    draft.progress.waits.push({ kind: 'busy', text, commands: [`rollgate status ${busy[0] ?? ''}`] });
  }
  const allowed = wave.approval ? collectApproved(draft, wave, pending, mayStart) : pending;
  startEligible(
    draft,
    wave,
    allowed.filter(({ name }) => !busy.includes(name)),
    mayStart,
  );
}

function requestPlan(draft: Draft, member: TrainCluster): void {
  const { name: cluster } = member;
  const { attempt = 1 } = progressOf(draft, cluster);
  addAction(draft, {
    kind: 'plan',
    title: `Plan the upgrade of ${cluster}`,
    cluster,
    attempt,
    of: planInputDigester(draft)(member),
    at: draft.at,
  });
}

/**
 * Returns the clusters whose current plan summary (`terms`) is approved. Plans the others, and requests
 * approval when all plans are ready.
 */
function collectApproved(
  draft: Draft,
  wave: WaveSpec,
  pending: readonly TrainCluster[],
  mayStart: boolean,
): TrainCluster[] {
  const { train, progress } = draft;
  const unplanned: TrainCluster[] = [];
  const unapproved: string[] = [];
  const allowed: TrainCluster[] = [];
  const inputDigest = planInputDigester(draft);
  for (const cluster of pending) {
    const { terms, busySince } = progressOf(draft, cluster.name);
    // `of` is the digest of the documents from which the plan was made.
    if (terms?.of !== inputDigest(cluster)) {
      if (busySince === undefined) unplanned.push(cluster);
    } else if (getOwn(train.wanted.approved, cluster.name) === terms.hash) {
      allowed.push(cluster);
      // The risks are needed only for the approval request. Drop them to keep the state small.
      if (terms.risks) updateCluster(draft, cluster.name, { terms: { ...terms, risks: undefined } });
    } else unapproved.push(cluster.name);
  }
  if (unplanned.length > 0) {
    const capacity = mayStart
      ? maxConcurrentPlans - train.underway.filter((a) => a.kind === 'plan').length
      : 0;
    for (const cluster of unplanned
      .filter((c) => !draft.occupied.has(c.name))
      .slice(0, Math.max(0, capacity)))
      requestPlan(draft, cluster);
    progress.waits.push({
      kind: 'plans',
      text: `planning ${counted(unplanned.length, 'cluster')} in wave ${wave.name} before requesting approval`,
    });
  } else if (unapproved.length > 0) requestApproval(draft, wave, unapproved);
  return allowed;
}

function requestApproval(draft: Draft, { name: wave }: WaveSpec, clusters: readonly string[]): void {
  const { train, progress } = draft;
  const terms = clusters.flatMap((name) => progressOf(draft, name).terms ?? []);
  const hash = draft.digest(JSON.stringify([train.spec.to, wave, terms.map((t) => t.hash)])).slice(0, 16);
  const previous = train.progress.approval;
  progress.approval = { wave, hash, clusters, since: previous?.hash === hash ? previous.since : draft.at };
  const risks = [...new Set(terms.flatMap((t) => t.risks ?? []))];
  const text = `wave ${wave} requires approval to upgrade ${shortList(clusters)} from ${shortList([...new Set(terms.map((t) => t.from))])} to ${train.spec.to}${risks.length === 0 ? '' : ` (risks: ${risks.join(', ')})`}`;
  const commands = [`rollgate train approve ${train.spec.name} --wave ${wave} --plan-hash ${hash}`];
  progress.waits.push({ kind: 'approval', text, commands });
  if (previous?.hash === hash) return;
  logEvent(draft, text);
  queueNotification(draft, 'approval-wanted', hash, `is waiting: ${text}`, commands);
}

function startEligible(
  draft: IndexedDraft,
  wave: WaveSpec,
  allowed: readonly TrainCluster[],
  mayStart: boolean,
): void {
  const { train, progress, now } = draft;
  const activeLabels = new Set<string>();
  let capacity = wave.atOnce;
  // Count the runs of every wave, because a previous train may have left some in later waves. An unrelated
  // run does not count toward the concurrency limit, but anti-affinity applies to it.
  for (const cluster of draft.notable) {
    const { status, busySince } = progressOf(draft, cluster.name);
    if (isInProgress(status)) capacity -= 1;
    else if (busySince === undefined) continue;
    // A cluster that is retried in an earlier wave must also respect the labels of the running cluster's
    // wave.
    const { apart = [] } = train.spec.waves.find((w) => w.name === cluster.wave) ?? {};
    for (const key of antiAffinityKeys(cluster, [...wave.apart, ...apart])) activeLabels.add(key);
  }
  const findSlot = createSlotFinder(train);
  const durationMs = medianRunMs(progress.took) ?? 0;
  const slots = new Map<number | undefined, StartSlot>();
  const closed: { name: string; slot: StartSlot }[] = [];
  const conflicting: { name: string; shared: string }[] = [];
  for (const cluster of allowed) {
    if (capacity <= 0) return;
    const slot = slots.get(cluster.calendar) ?? findSlot(cluster, now, durationMs);
    slots.set(cluster.calendar, slot);
    const shared = cluster.apart?.find((key) => activeLabels.has(key));
    // `why` is set if the maintenance windows do not allow a start now.
    if (slot.why !== undefined) closed.push({ name: cluster.name, slot });
    else if (shared !== undefined) conflicting.push({ name: cluster.name, shared });
    else {
      capacity -= 1;
      for (const key of antiAffinityKeys(cluster, wave.apart)) activeLabels.add(key);
      if (mayStart && !draft.occupied.has(cluster.name)) requestStart(draft, wave, cluster, slot);
    }
  }
  if (capacity <= 0) return;
  if (conflicting.length > 0)
    progress.waits.push({
      kind: 'apart',
      text: `cannot start upgrading ${shortList(conflicting.map((c) => c.name))} while another cluster with the same ${[...new Set(conflicting.map((c) => c.shared.slice(0, c.shared.indexOf('='))))].join(' or ')} label is being upgraded`,
    });
  if (closed.length > 0) waitForWindow(draft, closed);
}

function requestStart(draft: Draft, wave: WaveSpec, member: TrainCluster, { to }: StartSlot): void {
  const { progress, now, at } = draft;
  const { name: cluster } = member;
  const { attempt = 1, terms } = progressOf(draft, cluster);
  // The cluster may have changed since the approval. If the new plan has the same hash, the approval still
  // applies.
  if (wave.approval && !(terms && isFresh(draft, terms))) {
    requestPlan(draft, member);
    return;
  }
  const record = getOwn(progress.waves, wave.name);
  if (record?.begunAt === undefined) {
    progress.waves[wave.name] = { ...record, begunAt: at };
    logEvent(draft, `Started wave ${wave.name}`);
  }
  updateCluster(draft, cluster, { status: 'starting', startedAt: at });
  addAction(draft, {
    kind: 'start',
    title: `Start the upgrade of ${cluster}`,
    cluster,
    attempt,
    isApproved: wave.approval,
    notAfter: iso(Math.min(now + startWithinMs, to)),
    calendars: calendarsDigest(draft, member),
  });
}

function waitForWindow(draft: Draft, closed: readonly { name: string; slot: StartSlot }[]): void {
  const from = closed.reduce((first, { slot }) => Math.min(first, slot.from), Infinity);
  const next = closed.filter(({ slot }) => slot.from === from);
  const reason = next[0]?.slot.why ?? '';
  const names = shortList(next.map((c) => c.name));
  draft.progress.waits.push(
    Number.isFinite(from)
      ? {
          kind: 'window',
          text: `the upgrade of ${names} cannot start until ${formatTrainTime(draft, from)}, because the current time is ${reason}`,
          until: iso(from),
        }
      : {
          kind: 'person',
          isStandstill: true,
          text: `no maintenance window opens for ${names} within the next year`,
          commands: ['rollgate train update -f …'],
        },
  );
}
