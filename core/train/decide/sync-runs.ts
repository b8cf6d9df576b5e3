import { type ActionOutcome, type ClusterAction, type ClusterProgress, isHalted } from '../state.js';
import { clipText } from '../text.js';
import type { Draft } from './draft.js';
import { addAction, calendarsDigest, calendarsOf, logEvent, progressOf, updateCluster } from './draft.js';
import type { IndexedDraft } from './index-clusters.js';

/*
 * Each cluster stores what its run was last sent, and a request is added whenever that differs from what the
 * train needs.
 */

/** Matches no real cause, so the next decision pauses or resumes the run, whichever is then needed. */
const unconfirmedPause = '?';

export const isPausedByTrain = ({ heldFor }: ClusterProgress): boolean => heldFor !== undefined;

const recordPauseCause = (draft: Draft, cluster: string, causeId: string | undefined): void =>
  updateCluster(draft, cluster, { heldFor: causeId });

/** Returns the halt or operator request for which runs must be paused, if any. */
function currentPauseCause({ train, progress, operatorRequests }: Draft) {
  const halt = isHalted({ ...train, progress }) ? progress.halt : undefined;
  // A lost write pauses runs even with `onHalt: finish`.
  if (halt && (halt.hasLost || train.spec.onHalt === 'pause'))
    return { id: `halt ${halt.number}`, reason: `the train is halted: ${halt.causes[0] ?? ''}` };
  if (!operatorRequests.paused) return undefined;
  const { revision, by, reason } = operatorRequests.paused;
  return { id: `pause ${revision}`, reason: `${by} paused the train${reason === '' ? '' : `: ${reason}`}` };
}

export function syncRuns(draft: IndexedDraft): void {
  const pauseCause = currentPauseCause(draft);
  for (const member of draft.activeOrTroubled) {
    const { name: cluster } = member;
    const {
      status,
      runId = '',
      heldFor: sentCauseId,
      calendars: sentCalendars,
      finalization,
    } = progressOf(draft, cluster);
    if (status !== 'running' || draft.clustersWithAction.has(cluster)) continue;
    // Hundreds of runs can await finalization. They are already paused, and no remaining step needs a window.
    if (finalization === 'awaited' && pauseCause) continue;
    const calendars = calendarsDigest(draft, member);
    const request = (verb: string) => ({ title: `${verb} the run on ${cluster}`, cluster, runId });
    // Pause a run only once per cause, so that an operator can resume it individually.
    if (pauseCause && sentCauseId !== pauseCause.id) {
      recordPauseCause(draft, cluster, pauseCause.id);
      addAction(draft, { kind: 'hold', ...request('Pause'), reason: clipText(pauseCause.reason, 160) });
    } else if (sentCalendars !== calendars && !finalization) {
      // Reschedule before resuming, so that the run cannot continue into a new change freeze.
      const [, clusterCalendar] = calendarsOf(draft.train, member);
      addAction(draft, { kind: 'reschedule', ...request('Reschedule'), calendars, own: clusterCalendar });
    } else if (!pauseCause && sentCauseId !== undefined)
      addAction(draft, { kind: 'release', ...request('Resume') });
  }
}

/** Records the outcome of a request from {@link syncRuns}. A failed request may still have reached the run. */
export function applySyncOutcome(draft: Draft, action: ClusterAction, outcome: ActionOutcome): void {
  const { cluster } = action;
  const { status, waits, finalization } = progressOf(draft, cluster);
  if (status !== 'running') return;
  const hasFailed = outcome.kind === 'unknown';
  if (hasFailed) logEvent(draft, `${action.title}: ${outcome.why}`);
  if (action.kind === 'finalize') {
    // The request is repeated for as long as the run is observed to wait for it.
    if (outcome.kind === 'done') logEvent(draft, `Released ${cluster} for finalization`);
  } else if (action.kind === 'reschedule')
    updateCluster(draft, cluster, { calendars: hasFailed ? undefined : action.calendars });
  else if (hasFailed) recordPauseCause(draft, cluster, unconfirmedPause);
  else if (action.kind === 'release') {
    recordPauseCause(draft, cluster, undefined);
    // Clear the stale `paused` phase, which would otherwise be mistaken for an operator's pause.
    if (waits?.phase === 'paused' && finalization !== 'awaited')
      updateCluster(draft, cluster, { waits: undefined });
  }
}
