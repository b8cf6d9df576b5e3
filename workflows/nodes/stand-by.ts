import { ActivityCancellationType, isCancellation, patched, proxyActivities } from '@temporalio/workflow';
import type {
  Activities,
  SettledPrimary,
  Settling,
  StandByActivities,
  StoodIn,
} from '../../core/run/activities.js';
import { beside } from '../engine/beside.js';
import { failureOf } from '../engine/failure.js';
import { addEvent } from '../engine/record.js';
import type { Run } from '../engine/run.js';

/** A switchover does not depend on either of them, so neither is tried again. */
const once = {
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  retry: { maximumAttempts: 1 },
} as const;
const { findStandBys } = proxyActivities<Activities>({ ...once, startToCloseTimeout: '3s' });
const { standBy } = proxyActivities<StandByActivities>({
  ...{ ...once, startToCloseTimeout: '5m', heartbeatTimeout: '5m' },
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
      addEvent(run, 'step', `a worker does not stand by: ${failureOf(error).message}`);
    return [];
  };
  const queues = await findStandBys
    .executeWithOptions({ summary: 'find workers that can stand by' }, [{ runId: input.runId }])
    .catch(without);
  const inPlace: StoodIn[] = [];
  const one = async (taskQueue: string): Promise<void> => {
    const summary = 'stand by in case the worker that moves the primary dies';
    const done = await standBy.executeWithOptions({ summary, taskQueue }, [input]);
    if (!done) return;
    inPlace.push(done);
    addEvent(run, 'switchover', told(done));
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

/** The timeline stamps a line when the run learns of it, seconds after the promotion, so the text has that time. */
const told = ({ silent, by, promotedAt, waiting }: StoodIn): string =>
  [
    `the worker ${silent} fell silent while it moved the primary, and ${by} has gone on`,
    ...(promotedAt === undefined ? [] : [`it promoted at ${promotedAt}`]),
    ...(waiting === undefined ? [] : [`it did not get to the end: ${waiting}`]),
  ].join('; ');
