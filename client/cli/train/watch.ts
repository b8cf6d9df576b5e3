import type { Train } from '../../../core/train/state.js';
import { eventsOf, type TrainEvent, viewOfTrain, waitLines, waitsOf } from '../../../core/train/view.js';
import type { TrainHandle } from '../../train/handle.js';
import type { Invocation } from '../cli.js';
import { follow } from '../follow.js';
import { exitCodes } from '../print-error.js';
import { frameOf } from '../run-frame.js';
import { createEventTeller } from '../run-lines.js';
import { type FollowOptions, warnOfWorkers } from '../watch-run.js';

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
 * @param events whether they are what was asked for (`watch`), or only tell what is going on (`start --wait`)
 * @returns the exit code
 */
export async function watchTrain(
  run: Invocation,
  handle: TrainHandle,
  options: FollowOptions,
  events: 'data' | 'log',
): Promise<number> {
  const asJson = run.output === 'ndjson' || (run.output === 'json' && events === 'data');
  const print = events === 'data' ? (text: string) => void run.context.stdout.write(`${text}\n`) : run.log;
  const news = createEventTeller<TrainEvent>();
  let said: readonly string[] = [];
  const last = await follow({
    handle,
    signal: run.context.signal,
    timeoutMs: options.timeout,
    pollMs,
    goesOn: `The release train continues in the background. To watch it, use: rollgate train watch ${handle.name}`,
    isEnd: ({ progress }) =>
      progress.endedAt !== undefined || (options.exitOnApproval === true && progress.approval !== undefined),
    onSilence: (error) => run.log(`Could not read the train status, retrying: ${error.message}`),
    onState: (train) => {
      for (const event of news(eventsOf(train))) {
        if (asJson) run.jsonLine({ type: 'event', ...event });
        else print(`${event.at}  ${event.text}`);
      }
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
  if (asJson)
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
