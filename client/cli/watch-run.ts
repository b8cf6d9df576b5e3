import { existsSync } from 'node:fs';
import { join, dirname } from 'node:path';
import { createLogUpdate } from 'log-update';
import { capitalized } from '../../core/format.js';
import { type RollgateError, isOver, type RunState } from '../../core/index.js';
import { kindOf } from '../../core/kinds/registry.js';
import { stageText, describePipelineRollback } from '../../core/pipeline/next-stage.js';
import {
  endedAtOf,
  currentFailure,
  outcomeOf,
  phaseOf,
  awaitedApproval,
  awaitedWindow,
} from '../../core/run/status.js';
import { decisionText } from '../../core/run/choices.js';
import { approveCommand, pauseTexts, retryTexts, windowTexts } from '../../core/run/view.js';
import { artifactsDirectory, stateDirectory } from '../../worker/embedded/state.js';
import type { RunHandle } from '../run-handle.js';
import { approvalKey, promptForApproval } from './approval-prompt.js';
import type { Invocation } from './cli.js';
import { type EventRole, follow, printEvent, printsJsonEvents } from './follow.js';
import { type FollowOptions, type FileOptions, stateWithFiles } from './options.js';
import { exitCodeOf } from './print-error.js';
import { runFrame, type Screen } from './run-frame.js';
import {
  createEventTracker,
  createProgressTracker,
  eventLine,
  outcomeLine,
  timelineOf,
} from './run-lines.js';
import { asStale, progressText } from '../../core/run/progress.js';
import { waitUntil } from '../../adapters/util/poll.js';

/** Receives the updates of a watched run. `end` receives undefined if watching failed or was interrupted. */
interface RunDisplay {
  state(state: RunState): void;
  outage(error: RollgateError): void;
  end(state: RunState | undefined): void;
}

/** @param files - The user's file arguments, which replace the `-f FILE` placeholder in suggested commands. */
export async function watchRun(
  invocation: Invocation,
  handle: RunHandle,
  options: FollowOptions,
  role: EventRole,
  files?: FileOptions,
): Promise<number> {
  const { isTTY, columns } = invocation.context.stdout;
  // Some pseudoterminals report a width of zero, so the table cannot be drawn on them.
  const live = invocation.output === 'text' && isTTY === true && columns !== 0;
  const display = live ? liveTable(invocation) : eventStream(invocation, role);
  const withPaths = (state: RunState): RunState => (files ? stateWithFiles(state, files) : state);
  const polling = {
    handle,
    signal: invocation.context.signal,
    timeoutMs: options.timeout,
    remedy: `The run continues in the background. To watch it, use: rollgate watch ${handle.cluster}`,
    pollMs: live ? 300 : 500,
  };
  let answered: string | undefined;
  const needsPrompt = (state: RunState): boolean =>
    live && options.promptsForApprovals === true && ![undefined, answered].includes(approvalKey(state));
  for (;;) {
    let last: RunState | undefined;
    try {
      last = await follow<RunState>({
        ...polling,
        isEnd: (state) =>
          isOver(state) ||
          needsPrompt(state) ||
          (options.exitOnApproval === true && awaitedApproval(state) !== undefined),
        onState: (state) => display.state(withPaths(state)),
        onOutage: (error) => display.outage(error),
      });
    } finally {
      display.end(last && withPaths(last));
    }
    if (isOver(last)) {
      await printLocalReport(invocation, last);
      await options.onEnd?.(last);
    }
    if (!needsPrompt(last)) return exitCodeOf(last);
    const isAnswered = await promptForApproval(invocation, handle, last, (isEnd, signal) =>
      follow({
        ...polling,
        signal,
        isEnd,
        onState: () => undefined,
        onOutage: (error) => invocation.log(retryingText(error)),
      }),
    );
    if (isAnswered) answered = approvalKey(last);
  }
}

/** The state of a run does not contain the worker's directories, but those of embedded workers are known. */
async function printLocalReport({ context, log }: Invocation, { pipeline, run }: RunState): Promise<void> {
  const path = join(
    artifactsDirectory(stateDirectory(context.env)),
    pipeline?.runId ?? run.id,
    'report.html',
  );
  // A run writes its report after its state shows the outcome.
  const timeoutMs = existsSync(dirname(path)) ? 10_000 : 0;
  if (await waitUntil(() => existsSync(path), { pollMs: 100, timeoutMs }))
    log(`Report on this host: ${path}`);
}

const retryingText = (error: RollgateError): string =>
  `Could not read the run status, retrying: ${error.message}`;

/** On a terminal, events are printed above the status table and remain in the scrollback. */
function liveTable(invocation: Invocation): RunDisplay {
  const draw = createLogUpdate(invocation.context.stdout);
  const newEvents = createEventTracker();
  let last: RunState | undefined;
  const frameOf = (state: RunState): string => {
    const { rows, columns } = invocation.context.stdout as Partial<Screen>;
    // Reserve one line for the cursor and one to separate the table from the events.
    const screen = rows && columns ? { rows: rows - 2, preferredRows: rows / 2, columns } : undefined;
    return `\n${runFrame(state, invocation.paint, undefined, screen)}`;
  };
  return {
    state: (state) => {
      const events = newEvents(timelineOf(state));
      if (events.length > 0) {
        draw.clear();
        invocation.context.stdout.write(events.map((event) => `${eventLine(event)}\n`).join(''));
      }
      last = state;
      draw(frameOf(state));
    },
    outage: (error) => {
      const frame = last ? frameOf({ ...last, dataProgress: last.dataProgress?.map(asStale) }) : '';
      draw(`${frame}\n\n${invocation.paint('yellow', retryingText(error))}`);
    },
    end: (state) => {
      // Replace the live table with the complete status, which can be taller than the screen.
      if (state) draw.clear();
      draw.done();
      if (state) invocation.context.stdout.write(`\n${runFrame(state, invocation.paint)}\n`);
    },
  };
}

/** Without a terminal, each event is printed on its own line, followed by the outcome. */
function eventStream(invocation: Invocation, role: EventRole): RunDisplay {
  const newEvents = createEventTracker();
  const newProgress = createProgressTracker();
  let lastRetries: string[] = [];
  let lastWaitKey = '';
  return {
    state: (state) => {
      for (const event of newEvents(timelineOf(state))) printEvent(invocation, role, event, eventLine(event));
      const at = new Date().toISOString();
      for (const progress of newProgress(state.dataProgress ?? [])) {
        const text = progressText(progress, at);
        if (printsJsonEvents(invocation, role)) invocation.jsonLine({ type: 'progress', ...progress, text });
        else invocation.log(eventLine({ at, kind: 'progress', text }));
      }
      for (const text of retryTexts(state).filter((retry) => !lastRetries.includes(retry)))
        invocation.log(eventLine({ at, kind: 'retry', text }));
      lastRetries = retryTexts(state);
      const { key, lines } = describeWait(state);
      if (key !== lastWaitKey) for (const text of lines) invocation.log(text);
      lastWaitKey = key;
    },
    outage: (error) => invocation.log(retryingText(error)),
    end: (state) => {
      if (!state) return;
      if (printsJsonEvents(invocation, role)) invocation.jsonLine(endRecord(state));
      else invocation.data(state, role === 'data' ? outcomeLine(state) : runFrame(state, invocation.paint));
    },
  };
}

const endRecord = (state: RunState): Record<string, unknown> => ({
  type: 'end',
  run: { ...state.run, kind: state.kind, endedAt: endedAtOf(state), outcome: outcomeOf(state) },
  phase: phaseOf(state),
  waiting: awaitedApproval(state),
  window: awaitedWindow(state),
  planHash: state.plan?.hash,
  failure: currentFailure(state),
  pipeline: state.pipeline,
  ...kindOf(state).brief?.(state).data,
  writes: state.writes && { acknowledged: state.writes.acknowledged, lost: state.writes.lost },
  exitCode: exitCodeOf(state),
});

/** `key` identifies the wait, so that it is printed once. */
function describeWait(state: RunState): { readonly key: string; readonly lines: readonly string[] } {
  const command = approveCommand(state);
  const decision = decisionText(state);
  if (command !== undefined) {
    const stage = stageText(state);
    const explanations = [
      stage === undefined ? undefined : capitalized(stage),
      kindOf(state).approval?.(state),
      describePipelineRollback(state),
    ];
    return {
      key: `${awaitedApproval(state)?.step ?? ''} ${awaitedApproval(state)?.since ?? ''}`,
      lines: [
        ...explanations.filter((text) => text !== undefined),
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
