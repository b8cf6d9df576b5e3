import type { WaveSpec } from '../spec.js';
import {
  awaitsFinalization,
  type ClusterProgress,
  getOwn,
  isInProgress,
  type TrainCluster,
} from '../state.js';
import { shortList } from '../text.js';
import { collectApproved, hasFreshPlan, requestPlan } from './approvals.js';
import type { Draft } from './draft.js';
import {
  addAction,
  calendarsDigest,
  formatTrainTime,
  iso,
  logEvent,
  progressOf,
  updateCluster,
} from './draft.js';
import { antiAffinityKeys } from './forecast.js';
import { hasUnrelatedRun, type IndexedDraft } from './index-clusters.js';
import { createSlotFinder, medianRunMs, type StartSlot } from './start-slots.js';
import { startWithinMs } from './update-progress.js';
import { wordsOf } from '../operation.js';

/** @param mayStart If false, nothing is planned or started, but the reasons for waiting are still recorded. */
export function advanceWave(
  draft: IndexedDraft,
  wave: WaveSpec,
  pending: readonly TrainCluster[],
  mayStart: boolean,
): void {
  const busy = pending.map(({ name }) => name).filter((name) => hasUnrelatedRun(progressOf(draft, name)));
  if (busy.length > 0) {
    const text = `a run that this train did not start is in progress on ${shortList(busy)}`;
    draft.progress.waits.push({ kind: 'busy', text, commands: [`rollgate status ${busy[0] ?? ''}`] });
  }
  const allowed = wave.approval ? collectApproved(draft, wave, pending, mayStart) : pending;
  const idle = allowed.filter(({ name }) => !busy.includes(name));
  startEligible(draft, wave, idle, mayStart);
}

const occupiesSlot = (progress: ClusterProgress): boolean =>
  isInProgress(progress.status) && !awaitsFinalization(progress);

/** The wave's concurrency limits apply, because a finalization can rebuild a replica. */
export function finalizeWave(draft: IndexedDraft, wave: WaveSpec, cutOver: readonly TrainCluster[]): void {
  const isIdle = ({ name }: TrainCluster): boolean =>
    awaitsFinalization(progressOf(draft, name)) && !draft.clustersWithAction.has(name);
  const active = cutOver.filter((cluster) => !isIdle(cluster));
  for (const member of cutOver.filter(isIdle)) {
    if (active.length >= wave.atOnce) return;
    const labels = antiAffinityKeys(member, wave.apart);
    if (active.some(({ apart }) => apart?.some((key) => labels.includes(key)))) continue;
    active.push(member);
    const { name: cluster } = member;
    const { runId = '' } = progressOf(draft, cluster);
    const title = `Finalize the ${wordsOf(draft.train.spec).noun} of ${cluster}`;
    addAction(draft, { kind: 'finalize', title, cluster, runId, notAfter: iso(draft.now + startWithinMs) });
  }
}

function labelsInUse(draft: IndexedDraft, antiAffinityLabels: readonly string[]): Set<string> {
  const pairs = draft.activeOrTroubled.flatMap((cluster) => {
    const progress = progressOf(draft, cluster.name);
    if (!occupiesSlot(progress) && !hasUnrelatedRun(progress)) return [];
    // A cluster that is retried in an earlier wave must also respect the labels of the running cluster's wave.
    const ownWaveLabels = draft.train.spec.waves.find((w) => w.name === cluster.wave)?.apart ?? [];
    return antiAffinityKeys(cluster, [...antiAffinityLabels, ...ownWaveLabels]);
  });
  return new Set(pairs);
}

function startEligible(
  draft: IndexedDraft,
  wave: WaveSpec,
  allowed: readonly TrainCluster[],
  mayStart: boolean,
): void {
  const { train, progress, now } = draft;
  const { atOnce: maxConcurrent, apart: antiAffinityLabels } = wave;
  const activeLabels = labelsInUse(draft, antiAffinityLabels);
  // Count the runs of every wave, because a previous train may have left some in later waves.
  const inProgress = draft.activeOrTroubled.filter(({ name }) => occupiesSlot(progressOf(draft, name)));
  let capacity = maxConcurrent - inProgress.length;
  const findSlot = createSlotFinder(train);
  const durationMs = medianRunMs(progress.took) ?? 0;
  const slots = new Map<number | undefined, StartSlot>();
  const outsideWindow: { name: string; slot: StartSlot }[] = [];
  const conflicting: { name: string; shared: string }[] = [];
  for (const cluster of allowed) {
    if (capacity <= 0) return;
    const slot = slots.get(cluster.calendar) ?? findSlot(cluster, now, durationMs);
    slots.set(cluster.calendar, slot);
    const shared = cluster.apart?.find((key) => activeLabels.has(key));
    if (slot.why !== undefined) outsideWindow.push({ name: cluster.name, slot });
    else if (shared !== undefined) conflicting.push({ name: cluster.name, shared });
    else {
      capacity -= 1;
      for (const key of antiAffinityKeys(cluster, antiAffinityLabels)) activeLabels.add(key);
      if (mayStart && !draft.clustersWithAction.has(cluster.name)) requestStart(draft, wave, cluster, slot);
    }
  }
  if (capacity <= 0) return;
  if (conflicting.length > 0)
    progress.waits.push({
      kind: 'apart',
      text: `cannot start ${wordsOf(draft.train.spec).doing} ${shortList(conflicting.map((c) => c.name))} while another cluster with the same ${[...new Set(conflicting.map((c) => c.shared.slice(0, c.shared.indexOf('='))))].join(' or ')} label is being ${wordsOf(draft.train.spec).done}`,
    });
  if (outsideWindow.length > 0) waitForWindow(draft, outsideWindow);
}

function requestStart(draft: Draft, wave: WaveSpec, member: TrainCluster, { to }: StartSlot): void {
  const { progress, now, at } = draft;
  const { name: cluster } = member;
  const { attempt = 1 } = progressOf(draft, cluster);
  // The cluster may have changed since the approval. If the new plan has the same hash, the approval still
  // applies.
  if (wave.approval && !hasFreshPlan(draft, cluster)) {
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
    title: `Start the ${wordsOf(draft.train.spec).noun} of ${cluster}`,
    cluster,
    attempt,
    isApproved: wave.approval,
    notAfter: iso(Math.min(now + startWithinMs, to)),
    calendars: calendarsDigest(draft, member),
  });
}

function waitForWindow(draft: Draft, outsideWindow: readonly { name: string; slot: StartSlot }[]): void {
  const from = outsideWindow.reduce((first, { slot }) => Math.min(first, slot.from), Infinity);
  const next = outsideWindow.filter(({ slot }) => slot.from === from);
  const reason = next[0]?.slot.why ?? '';
  const names = shortList(next.map((c) => c.name));
  draft.progress.waits.push(
    Number.isFinite(from)
      ? {
          kind: 'window',
          text: `the ${wordsOf(draft.train.spec).noun} of ${names} cannot start until ${formatTrainTime(draft, from)}, because the current time is ${reason}`,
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
