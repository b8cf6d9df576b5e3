import { type Command, Option } from 'commander';
import { createLogUpdate } from 'log-update';
import { type ClusterSpec, isOver, RollgateError, type RunState } from '../../core/index.js';
import { kindOf } from '../../core/kinds/registry.js';
import { stageText, undoAcrossStages } from '../../core/pipeline/next-stage.js';
import { endedAtOf, failedWith, outcomeOf, phaseOf, waitsFor, windowAwaited } from '../../core/run/status.js';
import { approveCommand, decisionText, pauseTexts, windowTexts } from '../../core/run/view.js';
import { otherRelease } from '../../temporal/worker-identity.js';
import type { RollgateClient } from '../rollgate-client.js';
import type { RunHandle } from '../run-handle.js';
import type { Invocation } from './cli.js';
import { follow } from './follow.js';
import { fileArguments, type NamedFiles, stateWithFiles, timeoutOption } from './options.js';
import { exitCodeOf, exitCodes } from './print-error.js';
import { runFrame, type Screen } from './run-frame.js';
import { createEventTeller, eventLine, outcomeLine, timelineOf } from './run-lines.js';
import { capitalized } from '../../core/format.js';

interface WatchRunOptions {
  /** Whether the events are what was asked for (`watch`) or only tell what is going on (`start --wait`). */
  readonly events: 'stdout' | 'stderr';
  readonly timeoutMs?: number;
  readonly exitOnApproval?: boolean;
  /** Put into the hints of the run. */
  readonly files?: NamedFiles;
}

/** What is reported of a run while it is followed, and at its end. */
interface Teller {
  state(state: RunState): void;
  silence(error: RollgateError): void;
  end(state: RunState | undefined): void;
}

/** Follow a run and tell it in the form asked for; returns the exit code that its end means. */
export async function watchRun(
  run: Invocation,
  handle: RunHandle,
  options: WatchRunOptions,
): Promise<number> {
  const { isTTY, columns } = run.context.stdout;
  // Some programs give a terminal without a size, on which nothing can be drawn.
  const live = run.output === 'text' && isTTY === true && columns !== 0;
  const teller = live ? liveTable(run) : options.events === 'stdout' ? eventStream(run) : waiting(run);
  const { files } = options;
  const shown = (state: RunState): RunState => (files ? stateWithFiles(state, files) : state);
  let last: RunState | undefined;
  try {
    last = await follow({
      handle,
      signal: run.context.signal,
      timeoutMs: options.timeoutMs,
      goesOn: `The run continues in the background. To watch it, use: rollgate watch ${handle.cluster}`,
      isEnd: (state) => isOver(state) || (options.exitOnApproval === true && waitsFor(state) !== undefined),
      pollMs: live ? 300 : 500,
      onState: (state) => teller.state(shown(state)),
      onSilence: (error) => teller.silence(error),
    });
  } finally {
    teller.end(last && shown(last));
  }
  return exitCodeOf(last);
}

const retryingText = (error: RollgateError): string =>
  `Could not read the run status, retrying: ${error.message}`;

/** On a terminal, events are printed above the status table and remain in the scrollback. */
function liveTable(run: Invocation): Teller {
  const draw = createLogUpdate(run.context.stdout);
  const tell = createEventTeller();
  let frame = '';
  return {
    state: (state) => {
      const events = tell(timelineOf(state));
      if (events.length > 0) {
        draw.clear();
        run.context.stdout.write(events.map((event) => `${eventLine(event)}\n`).join(''));
      }
      const { rows, columns } = run.context.stdout as Partial<Screen>;
      // Reserve one line for the cursor and one to separate the table from the events.
      const screen = rows && columns ? { rows: rows - 2, preferredRows: rows / 2, columns } : undefined;
      frame = `\n${runFrame(state, run.paint, undefined, screen)}`;
      draw(frame);
    },
    silence: (error) => draw(`${frame}\n\n${run.paint('yellow', retryingText(error))}`),
    end: (state) => {
      // What stays on the screen may be longer than it.
      if (state) draw.clear();
      draw.done();
      if (state) run.context.stdout.write(`\n${runFrame(state, run.paint)}\n`);
    },
  };
}

/** `watch` without a terminal: the events are the data. */
function eventStream(run: Invocation): Teller {
  const tell = createEventTeller();
  const announce = questions(run);
  const advance = progress(run);
  const text = run.output === 'text';
  return {
    state: (state) => {
      for (const event of tell(timelineOf(state))) {
        if (text) run.context.stdout.write(`${eventLine(event)}\n`);
        else run.jsonLine({ type: 'event', ...event });
      }
      advance(state);
      announce(state);
    },
    silence: (error) => run.log(retryingText(error)),
    end: (state) => {
      if (!state) return;
      if (text) run.context.stdout.write(`${outcomeLine(state)}\n`);
      else run.jsonLine(endOf(state));
    },
  };
}

/** `start --wait`: the events are log, the data is how it ended. */
function waiting(run: Invocation): Teller {
  const tell = createEventTeller();
  const announce = questions(run);
  const advance = progress(run);
  return {
    state: (state) => {
      for (const event of tell(timelineOf(state))) {
        if (run.output === 'ndjson') run.jsonLine({ type: 'event', ...event });
        else run.log(eventLine(event));
      }
      advance(state);
      announce(state);
    },
    silence: (error) => run.log(retryingText(error)),
    end: (state) => {
      if (state) run.data(run.output === 'ndjson' ? endOf(state) : state, runFrame(state, run.paint));
    },
  };
}

/** The last line of a stream of events. */
const endOf = (state: RunState): Record<string, unknown> => ({
  type: 'end',
  run: { ...state.run, kind: state.kind, endedAt: endedAtOf(state), outcome: outcomeOf(state) },
  phase: phaseOf(state),
  waiting: waitsFor(state),
  window: windowAwaited(state),
  planHash: state.plan?.hash,
  failure: failedWith(state),
  pipeline: state.pipeline,
  ...kindOf(state).brief?.(state).data,
  writes: state.writes && { acknowledged: state.writes.acknowledged, lost: state.writes.lost },
  exitCode: exitCodeOf(state),
});

/** Say once for each approval, pause, closed window and failed step what it means, and which commands answer it. */
function questions(run: Invocation): (state: RunState) => void {
  let said = '';
  return (state) => {
    const { key, lines } = questionOf(state);
    if (key !== said) for (const text of lines) run.log(text);
    said = key;
  };
}

function questionOf(state: RunState): { readonly key: string; readonly lines: readonly string[] } {
  const command = approveCommand(state);
  const decision = decisionText(state);
  if (command !== undefined) {
    const stage = stageText(state);
    const meanings = [
      stage === undefined ? undefined : capitalized(stage),
      kindOf(state).approval?.(state),
      undoAcrossStages(state),
    ];
    return {
      key: `${waitsFor(state)?.step ?? ''} ${waitsFor(state)?.since ?? ''}`,
      lines: [
        ...meanings.filter((text) => text !== undefined),
        `Waiting for approval. To approve, run: ${command}`,
      ],
    };
  }
  if (state.status.kind !== 'blocked') {
    const lines = state.status.kind === 'paused' ? pauseTexts(state) : windowTexts(state);
    return { key: lines.join('\n'), lines };
  }
  const remedy = `Fix: ${state.status.failure.remedy}`;
  return { key: remedy, lines: decision === undefined ? [remedy] : [remedy, decision] };
}

/** Report a long step at each tenth of its way. */
function progress(run: Invocation): (state: RunState) => void {
  let said = '';
  return (state) => {
    const at = new Date().toISOString();
    const current = kindOf(state).progress?.(state, at);
    if (!current || current.part === said) return;
    said = current.part;
    run.log(eventLine({ at, kind: 'progress', text: current.text }));
  };
}

/**
 * The run of the cluster that is in progress, if there is one.
 * @throws RollgateError when it cannot be learned, e.g. `NO_WORKER`
 */
export async function livingRun(
  client: RollgateClient,
  cluster: ClusterSpec,
): Promise<{ readonly handle: RunHandle; readonly state: RunState } | undefined> {
  try {
    const handle = await client.get(cluster.name);
    const state = await handle.status();
    return isOver(state) ? undefined : { handle, state };
  } catch (error) {
    if (error instanceof RollgateError && error.code === 'RUN_NOT_FOUND') return undefined;
    throw error;
  }
}

export interface FollowOptions {
  readonly wait?: boolean;
  readonly timeout?: number;
  readonly exitOnApproval?: boolean;
}

export const planHashOption = (): Option =>
  new Option(
    '--plan-hash <hash>',
    'Hash of the plan that you reviewed; if the plan has changed, the run stops without making changes',
  );

/** The options of every command that starts a run: whether and how it is followed. */
export const addFollowOptions = (command: Command): Command =>
  command
    .option('--wait', 'Watch the run until it finishes, including while it waits for approval')
    .addOption(timeoutOption())
    .option('--exit-on-approval', 'With --wait, exit with code 5 when a step is waiting for approval');

/** Say how to go on with a run that has been started, or with `--wait` follow it; returns the exit code. */
export async function tellStarted(
  run: Invocation,
  handle: RunHandle,
  options: FollowOptions,
  files?: NamedFiles,
): Promise<number> {
  const { cluster, workflowId, runId } = handle;
  const { taskQueue } = run;
  if (options.wait === true) {
    run.log(`Started ${workflowId} (run ID ${runId})`);
    await warnOfWorkers(run);
    return followStarted(run, handle, options, files);
  }
  const lines = [
    `Started      ${workflowId}`,
    `Run ID       ${runId}`,
    `Watch        rollgate watch ${cluster}`,
    `Status       rollgate status ${cluster}`,
    ...(files ? [`Members      rollgate form status ${fileArguments(files)}`] : []),
    `Control      rollgate pause|resume|approve|reject|retry|skip|rollback|abort ${cluster}`,
    `Temporal UI  Search for workflow ID ${workflowId}`,
  ];
  run.data({ cluster, workflowId, runId, taskQueue }, lines.join('\n'));
  await warnOfWorkers(run);
  return exitCodes.done;
}

export const followStarted = (
  run: Invocation,
  handle: RunHandle,
  options: FollowOptions,
  files?: NamedFiles,
): Promise<number> =>
  watchRun(run, handle, {
    events: 'stderr',
    timeoutMs: options.timeout,
    exitOnApproval: options.exitOnApproval,
    files,
  });

/** The run is durable and may wait for its worker, but hardly anybody means it to; nor one of another release. */
export async function warnOfWorkers(run: Invocation, what = 'run'): Promise<void> {
  const workers = await run.client.workers();
  for (const { identity } of workers) {
    const other = otherRelease(identity);
    if (other !== undefined)
      run.log(
        `Warning: ${other}. The worker may reject or ignore settings that its version does not support.`,
      );
  }
  if (workers.length > 0) return;
  run.log(
    `Warning: no worker is polling task queue ${run.taskQueue}, so the ${what} cannot make progress. Start a worker with: rollgate worker --task-queue ${run.taskQueue}`,
  );
}
