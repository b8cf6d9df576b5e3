import type { Train } from '../../../core/train/state.js';
import { eventsOf, type TrainEvent, viewOfTrain, waitLines, waitsOf } from '../../../core/train/view.js';
import type { TrainHandle } from '../../train/handle.js';
import type { Invocation } from '../cli.js';
import { type EventRole, follow, printEvent, printsJsonEvents } from '../follow.js';
import { warnAboutWorkers } from '../launch.js';
import type { FollowOptions } from '../options.js';
import { exitCodes } from '../print-error.js';
import { renderView } from '../run-frame.js';
import { createEventTracker } from '../run-lines.js';

/** A train that has halted after failures counts as in progress, because an operator can resume it. */
export function exitCodeOfTrain({ progress }: Train): number {
  if (progress.endedAt === undefined)
    return progress.approval ? exitCodes.waitingForApproval : exitCodes.done;
  return progress.status === 'completed' ? exitCodes.done : exitCodes.failed;
}

/**
 * Trains are polled less often than runs, because their state changes slowly and can be hundreds of
 * kilobytes.
 */
const pollMs = 1000;

/** Each wait is printed when it appears, with the commands that resolve it. */
export async function watchTrain(
  invocation: Invocation,
  handle: TrainHandle,
  options: FollowOptions,
  role: EventRole,
): Promise<number> {
  const newEvents = createEventTracker<TrainEvent>();
  let printedWaits: readonly string[] = [];
  const last = await follow({
    handle,
    signal: invocation.context.signal,
    timeoutMs: options.timeout,
    pollMs,
    remedy: `The release train continues in the background. To watch it, use: rollgate train watch ${handle.name}`,
    isEnd: ({ progress }) =>
      progress.endedAt !== undefined || (options.exitOnApproval === true && progress.approval !== undefined),
    onOutage: (error) => invocation.log(`Could not read the train status, retrying: ${error.message}`),
    onState: (train) => {
      for (const event of newEvents(eventsOf(train)))
        printEvent(invocation, role, event, `${event.at}  ${event.text}`);
      const waits = waitsOf(train).map((wait) =>
        waitLines(wait)
          .map((l) => l.text)
          .join('\n'),
      );
      for (const text of waits) if (!printedWaits.includes(text)) invocation.log(text);
      printedWaits = waits;
    },
  });
  const exitCode = exitCodeOfTrain(last);
  const { status, endedAt, approval } = last.progress;
  const endRecord = { type: 'end', train: handle.name, id: last.id, status, endedAt, approval, exitCode };
  if (printsJsonEvents(invocation, role)) invocation.jsonLine(endRecord);
  else invocation.data(last, `\n${renderView(viewOfTrain(last), invocation.paint)}`);
  return exitCode;
}

export async function reportTrainStarted(
  invocation: Invocation,
  handle: TrainHandle,
  options: FollowOptions,
): Promise<number> {
  const { name, workflowId, runId } = handle;
  const lines = [
    `Started      ${workflowId}`,
    `Status       rollgate train status ${name}`,
    `Watch        rollgate train watch ${name}`,
    `Control      rollgate train pause|resume|approve|retry|skip|abort ${name}`,
    `Temporal UI  Search for workflow ID ${workflowId}`,
  ];
  if (options.wait === true) invocation.log(`Started ${workflowId}`);
  else invocation.data({ train: name, workflowId, runId, taskQueue: invocation.taskQueue }, lines.join('\n'));
  await warnAboutWorkers(invocation, 'train');
  return options.wait === true ? watchTrain(invocation, handle, options, 'log') : exitCodes.done;
}
