import { ActivityCancellationType, isCancellation, patched, proxyActivities } from '@temporalio/workflow';
import type {
  Activities,
  SettledPrimary,
  Settling,
  StandByActivities,
  StoodIn,
} from '../../core/run/activities.js';
import { beside } from '../engine/beside.js';
import { failureOf, now } from '../engine/failure.js';
import { addEvent, notBefore } from '../engine/record.js';
import type { Run } from '../engine/run.js';

/** A switchover does not depend on either of them, so neither is tried again. */
const once = {
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  retry: { maximumAttempts: 1 },
} as const;
const { findStandBys } = proxyActivities<Activities>({ ...once, startToCloseTimeout: '3s' });
const { standBy } = proxyActivities<StandByActivities>({
  ...once,
  startToCloseTimeout: '5m',
  heartbeatTimeout: '5m',
});

/**
 * Other workers stand by while `move` is under way, and finish it if its worker dies.
 * @returns what `move` says of the group, and what all have done
 */
export async function withStandBy(
  run: Run,
  input: Settling,
  move: () => Promise<SettledPrimary>,
): Promise<SettledPrimary> {
  // Switchovers of a release before it have nobody beside them in their history.
  if (!patched('workers-stand-by')) return move();
  const without = (error: unknown): [] => {
    if (!isCancellation(error))
      addEvent(
        run,
        'step',
        `A backup worker is unavailable for this switchover: ${failureOf(error).message}`,
      );
    return [];
  };
  const queues = await findStandBys
    .executeWithOptions({ summary: 'Find backup workers for the switchover' }, [{ runId: input.runId }])
    .catch(without);
  const scheduledAt = now();
  const inPlace: StoodIn[] = [];
  const one = async (taskQueue: string): Promise<void> => {
    const summary = 'Take over the switchover if the active worker fails';
    const done = await standBy.executeWithOptions({ summary, taskQueue }, [input]);
    if (!done) return;
    inPlace.push(done);
    addEvent(
      run,
      'switchover',
      told(done),
      undefined,
      notBefore(scheduledAt, done.did[0]?.at ?? done.promotedAt),
    );
  };
  // Scheduled first: a stand-by finds it by its lower activity id.
  const moving = move();
  const last = await beside(
    () => Promise.all(queues.map((queue) => one(queue).catch(without))),
    () => moving,
  );
  const all = [...inPlace, last];
  const { fenced } = all.find((s) => s.fenced) ?? last;
  const { promotedAt } = all.findLast((s) => s.promotedAt !== undefined) ?? last;
  const [first] = inPlace;
  const takeover = first && { silent: first.silent, by: first.by };
  return { ...last, fenced, promotedAt, takeover, did: all.flatMap((s) => s.did) };
}

const told = ({ silent, by, waiting }: StoodIn): string =>
  `Backup worker ${by} took over the switchover from unresponsive worker ${silent}${waiting === undefined ? '' : ` but could not finish it: ${waiting}`}`;
