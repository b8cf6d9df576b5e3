import { plural } from '../../format.js';
import { attentionReason, awaitsFinalization, type ClusterProgress, isHalted } from '../state.js';
import { shortList } from '../text.js';
import { markReported, wasReported } from './alerts.js';
import { currentStatus, type Draft, formatTrainTime, progressOf, updateCluster } from './draft.js';
import type { IndexedDraft } from './index-clusters.js';
import { queueNotification } from './messages.js';
import { isPausedByTrain } from './sync-runs.js';

/**
 * An unrelated run that lasts this long is reported as possibly stuck. For example, an aborted train may have
 * left it paused.
 */
const stuckAfterMs = 86_400_000;
const stuckReason =
  'a run that this train did not start has been in progress for at least a day and may be stuck';
/**
 * The minimum interval between notifications about individual clusters, and the delay before a standstill is
 * reported.
 */
const notifyIntervalMs = 3_600_000;

const isFailedOrBlocked = ({ status, waits }: ClusterProgress): boolean =>
  status === 'failed' || status === 'refused' || waits?.phase === 'blocked';

const unskippedClusters = (draft: IndexedDraft): string[] =>
  draft.activeOrTroubled.map(({ name }) => name).filter((name) => currentStatus(draft, name) !== 'skipped');

export const failedOrBlockedClusters = (draft: IndexedDraft): string[] =>
  unskippedClusters(draft).filter((name) => isFailedOrBlocked(progressOf(draft, name)));

export function recoveryCommands(draft: IndexedDraft): string[] {
  const [cluster] = failedOrBlockedClusters(draft);
  if (cluster === undefined) return [];
  const { status, runId } = progressOf(draft, cluster);
  const inspect = runId === undefined && status === 'refused' ? [] : [`rollgate status ${cluster}`];
  // The train rejects `retry` and `skip` while a blocked run is still open.
  if (status === 'running') return inspect;
  const target = `${draft.train.spec.name} ${cluster}`;
  return [...inspect, `rollgate train retry ${target}`, `rollgate train skip ${target} --reason …`];
}

function whyStuck(draft: Draft, name: string): string | undefined {
  const cluster = progressOf(draft, name);
  const { busySince: unrelatedRunSince = draft.at, waits } = cluster;
  if (draft.now - Date.parse(unrelatedRunSince) >= stuckAfterMs) return stuckReason;
  const isPausedByOperator =
    waits?.phase === 'paused' && !isPausedByTrain(cluster) && !awaitsFinalization(cluster);
  const isStuck = isPausedByOperator || waits?.phase === 'waiting-for-approval' || isFailedOrBlocked(cluster);
  return isStuck ? attentionReason(name, cluster) : undefined;
}

/** Records the clusters that need an operator, and notifies operators of new ones at most once per hour. */
export function reportStuckClusters(draft: IndexedDraft): void {
  const { train, progress, now, at } = draft;
  const stuck = unskippedClusters(draft).filter((name) => whyStuck(draft, name) !== undefined);
  // A halt has its own wait and notification.
  if (stuck[0] === undefined || isHalted({ ...train, progress })) return;
  const text = `${shortList(stuck)} ${plural(stuck.length, 'needs', 'need')} attention`;
  const recovery = recoveryCommands(draft);
  const commands = recovery.length > 0 ? recovery : [`rollgate status ${stuck[0]}`];
  progress.waits.push({ kind: 'person', text, commands });

  const unreported = stuck.filter((name) => !wasReported(progressOf(draft, name)));
  const [example] = unreported;
  const { toldAt: lastNotifiedAt } = progress;
  const isTooSoon = lastNotifiedAt !== undefined && now - Date.parse(lastNotifiedAt) < notifyIntervalMs;
  if (example === undefined || isTooSoon) return;
  progress.toldAt = at;
  for (const name of unreported) updateCluster(draft, name, markReported(progressOf(draft, name)));
  const message = `reports that ${text}. ${example}: ${whyStuck(draft, example) ?? ''}`;
  queueNotification(draft, 'needs-person', at, message, commands);
}

export function reportStandstill(draft: Draft): void {
  const { progress, now, at } = draft;
  const wait = progress.waits.find((w) => w.isStandstill);
  const { since = at, isTold: isReported } = progress.standstill ?? {};
  const isDue = wait && !isReported && now - Date.parse(since) >= notifyIntervalMs;
  progress.standstill = wait && { since, isTold: isDue ? true : isReported };
  if (!isDue) return;
  const message = `has been waiting since ${formatTrainTime(draft, Date.parse(since))}: ${wait.text}`;
  queueNotification(draft, 'needs-person', `since/${since}`, message, wait.commands);
}
