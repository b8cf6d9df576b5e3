import type { Train } from '../../../core/train/state.js';
import { eventsOf, type TrainEvent, viewOfTrain, waitLines, waitsOf } from '../../../core/train/view.js';
import type { TrainHandle } from '../../train/handle.js';
import type { Invocation } from '../cli.js';
import { type EventRole, follow, printEvent, printsJsonEvents } from '../follow.js';
import { warnOfWorkers } from '../launch.js';
import type { FollowOptions } from '../options.js';
import { exitCodes } from '../print-error.js';
import { frameOf } from '../run-frame.js';
import { createEventTeller } from '../run-lines.js';

/** As that of a run: one that is halted, like one that is blocked, is still in progress. */
export function exitCodeOfTrain({ progress }: Train): number {
  if (progress.endedAt === undefined)
    return progress.approval ? exitCodes.waitingForApproval : exitCodes.done;
  return progress.status === 'completed' ? exitCodes.done : exitCodes.failed;
}

/** Its state may have hundreds of kilobytes, and changes by the minute. */
const pollMs = 1000;

/**
 * Tell what happens, and what answers a wait, until the train has ended.
 * @returns the exit code
 */
export async function watchTrain(
  run: Invocation,
  handle: TrainHandle,
  options: FollowOptions,
  role: EventRole,
): Promise<number> {
  const news = createEventTeller<TrainEvent>();
  let said: readonly string[] = [];
  const last = await follow({
    handle,
    signal: run.context.signal,
    timeoutMs: options.timeout,
    pollMs,
    remedy: `The release train continues in the background. To watch it, use: rollgate train watch ${handle.name}`,
    isEnd: ({ progress }) =>
      progress.endedAt !== undefined || (options.exitOnApproval === true && progress.approval !== undefined),
    onOutage: (error) => run.log(`Could not read the train status, retrying: ${error.message}`),
    onState: (train) => {
      for (const event of news(eventsOf(train))) printEvent(run, role, event, `${event.at}  ${event.text}`);
      const waits = waitsOf(train).map((wait) =>
        waitLines(wait)
          .map((l) => l.text)
          .join('\n'),
      );
      for (const text of waits) if (!said.includes(text)) run.log(text);
      said = waits;
    },
  });
  const exitCode = exitCodeOfTrain(last);
  const { status, endedAt, approval } = last.progress;
  if (printsJsonEvents(run, role))
    run.jsonLine({ type: 'end', train: handle.name, id: last.id, status, endedAt, approval, exitCode });
  else run.data(last, `\n${frameOf(viewOfTrain(last), run.paint)}`);
  return exitCode;
}

/** Say how to go on with a train that has been started, or with `--wait` follow it. @returns the exit code */
export async function tellTrainStarted(
  run: Invocation,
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
  if (options.wait === true) run.log(`Started ${workflowId}`);
  else run.data({ train: name, workflowId, runId, taskQueue: run.taskQueue }, lines.join('\n'));
  await warnOfWorkers(run, 'train');
  return options.wait === true ? watchTrain(run, handle, options, 'log') : exitCodes.done;
}
