import type { GateVerdict } from '../gates/gate.js';
import { kindOf, type RunState } from '../kinds/registry.js';
import { isPastNoReturn } from '../kinds/rolling-upgrade/undo.js';
import { chaptersOf, clusterOfRun, isOver } from '../pipeline/chapter.js';
import { chapterName, stageText, undoAcrossStages } from '../pipeline/next-stage.js';
import { lostByGroup } from './ledger.js';
import { isGoingBack, isPausedBy, pausesOf, whosePause } from './pauses.js';
import type { NodeStatus, Stall, SwitchoverRecord, SwitchRecord, Takeover } from './state.js';
import { drainedIn, endedAtOf, failedWith, outcomeOf, phaseOf, waitsFor, windowAwaited } from './status.js';
import { describeUndo } from './undo.js';
import { line, type Tone, toneOfNode, type ViewBlock, type ViewLine } from './view-block.js';

/**
 * A run as people see it: in the Temporal UI, and from `status` and `watch`. What matters most comes first.
 *
 * @param at now, ISO 8601: what takes long is shown with its rate
 */
export function viewOf(state: RunState, at: string): ViewBlock[] {
  const blocks: (ViewBlock | readonly ViewLine[])[] = [
    head(state),
    stall(state),
    pauseTexts(state).map((text, i) => line(text, i === 0 ? 'attention' : 'plain')),
    windowTexts(state).map((text, i) => line(text, i === 0 ? 'attention' : 'plain')),
    // The proof comes early: the Temporal UI leaves out what is far down.
    [
      ...(state.writes ? [line(writesText(state.writes), state.writes.lost > 0 ? 'bad' : 'plain')] : []),
      ...state.faults.map((f) => line(`fault ${f.kind} during ${f.during} at ${f.at}`)),
    ],
    stages(state),
    kindOf(state).details?.(state, at) ?? [],
    withShards(nodes(state), state),
    approval(state),
    caller(state),
    failure(state),
    gates(state),
    [
      ...state.switchovers.map((h) => line(switchoverText(h, groupsOf(state).length > 1))),
      ...state.switches.map((s) => line(switchText(s))),
    ],
    leftOver(state),
    [describeUndo(state), undoAcrossStages(state)].flatMap((text) =>
      text === undefined ? [] : [line(text)],
    ),
    goOn(state),
  ];
  return blocks
    .map((block): ViewBlock => ('kind' in block ? block : { kind: 'lines', lines: block }))
    .filter((block) => (block.kind === 'lines' ? block.lines : block.rows).length > 0);
}

function head(state: RunState): ViewLine[] {
  const { run, step } = state;
  const endedAt = endedAtOf(state);
  return [
    line(`${run.cluster}: ${run.system} ${kindOf(state).aim(state)}`, 'title'),
    line(
      `${phaseLabel(state)} ${phaseOf(state)}${step === undefined ? '' : `, step ${step}`}`,
      toneOf(state),
    ),
    line(
      `run ${state.pipeline?.runId ?? run.id} of ${run.workflowId}, plan ${state.plan?.hash ?? 'not made yet'}, since ${run.startedAt}${endedAt === undefined ? '' : ` until ${endedAt}`}`,
      'quiet',
    ),
  ];
}

/** Who has paused the run and why, and how it goes on. */
export function pauseTexts(state: RunState): string[] {
  const pauses = pausesOf(state);
  if (pauses.length === 0 || state.status.kind === 'ended') return [];
  const whose = pauses.map(whosePause).join(' and by ');
  if (state.status.kind === 'paused')
    return [
      `paused by ${whose}; ${isPausedBy(state, undefined) ? 'to go on' : 'it goes on when that is resumed. To let this run alone go on'}:`,
      `  rollgate resume ${clusterOfRun(state)}`,
    ];
  return isGoingBack(state) && !isPausedBy(state, undefined)
    ? [`the pause by ${whose} does not hold a rollback`]
    : [`a pause takes effect at the next safe point, asked for by ${whose}`];
}

/** Until when a step waits, and how it begins at once. */
export function windowTexts(state: RunState): string[] {
  const awaited = windowAwaited(state);
  if (!awaited) return [];
  return [
    awaited.text,
    '  to let this one step begin now:',
    `  rollgate proceed ${clusterOfRun(state)} --reason "..."`,
  ];
}

/** Nothing matters more: who waits for what, why, and the way out. */
function stall(state: RunState): ViewLine[] {
  const stalled = state.stall ?? state.probeStall;
  if (!stalled) return [];
  const { since, what, causes, relief } = stalled;
  return [
    line(`WRITERS WAIT since ${since}: ${what}`, 'bad'),
    ...causes.flatMap(({ code, message, remedy }) => [
      line(`  ${code}: ${message}`, 'bad'),
      line(`  remedy: ${remedy}`),
    ]),
    ...(state.status.kind === 'ended' || !state.stall ? [] : waysOut(state, relief)),
  ];
}

function waysOut(state: RunState, relief: Stall['relief']): ViewLine[] {
  const how = relief
    ? `writers go on at once, and ${relief.price}`
    : 'what is under way is taken back, if it can be';
  const command = state.direction === 'back' || isPastNoReturn(state) ? 'abort' : 'rollback';
  return [
    line(`  by ${command} ${how}:`),
    line(`  rollgate ${command} ${clusterOfRun(state)} --reason "..."`),
  ];
}

/** A stage that has ended need not be the end of its pipeline. */
function phaseLabel(state: RunState): string {
  if (state.status.kind !== 'ended') return 'phase';
  return isOver(state) ? 'outcome' : 'outcome of this stage';
}

function toneOf(state: RunState): Tone {
  const outcome = outcomeOf(state);
  if (outcome === 'completed') return 'good';
  if (outcome !== 'running') return outcome === 'rolled-back' ? 'attention' : 'bad';
  return ['blocked', 'waiting-for-approval', 'waiting-for-window', 'waiting-for-caller'].includes(
    state.status.kind,
  )
    ? 'attention'
    : 'busy';
}

/** Which stage of a pipeline runs, and what clients saw in the ones before it. */
function stages(state: RunState): ViewLine[] {
  const { pipeline, chapters = [] } = state;
  const text = stageText(state);
  if (!pipeline || text === undefined) return [];
  return [
    line(text),
    ...(pipeline.outcome === undefined ? [] : [line(`the pipeline is over: ${pipeline.outcome}`)]),
    ...chapters.flatMap((chapter) => {
      const { writes } = chapter;
      const failed = failedWith(chapter) ?? chapter.cause;
      const name = chapterName(chapter, pipeline);
      return [
        ...(failed ? [line(`  ${name}: ${failed.code}: ${failed.message}`, 'bad')] : []),
        ...(writes ? [line(`  ${name}: ${writesText(writes)}`, writes.lost > 0 ? 'bad' : 'plain')] : []),
      ];
    }),
  ];
}

/** How far a node is, in five steps. */
const progressOf: Readonly<Record<NodeStatus, number>> = {
  pending: 0,
  draining: 1,
  drained: 2,
  upgrading: 3,
  joining: 3,
  copying: 3,
  restarting: 3,
  rejoining: 4,
  complete: 5,
  failed: 0,
};

function nodes(state: RunState): ViewBlock {
  const own = kindOf(state).nodes?.(state);
  if (own) return own;
  const back = state.direction === 'back';
  return {
    kind: 'table',
    head: ['node', 'status', 'role', 'version', 'target', 'lag', 'progress'],
    rows: state.nodes.map((n) => ({
      tone: toneOfNode(n.status),
      cells: [
        n.id,
        n.status,
        n.roleAfter ?? n.roleBefore,
        n.version ?? n.from,
        back ? n.from : n.to,
        n.lag === undefined ? '' : String(n.lag),
        n.status === 'failed'
          ? `✗ ${n.reason ?? ''}`.trim()
          : '■'.repeat(progressOf[n.status]).padEnd(5, '□'),
      ],
    })),
  };
}

/** Where there are several groups, a table of nodes names that of each, and those of one stand together. */
function withShards(block: ViewBlock, state: RunState): ViewBlock {
  const groups = groupsOf(state);
  if (block.kind !== 'table' || groups.length < 2) return block;
  const groupOf = (id: string | undefined): string => state.nodes.find((n) => n.id === id)?.group ?? '';
  return {
    kind: 'table',
    head: ['shard', ...block.head],
    rows: block.rows
      .map((row) => ({ ...row, cells: [groupOf(row.cells[0]), ...row.cells] }))
      .sort((a, b) => groups.indexOf(a.cells[0] ?? '') - groups.indexOf(b.cells[0] ?? '')),
  };
}

const groupsOf = (state: RunState): string[] => [...new Set(state.nodes.map((n) => n.group))];

/** The command that lets the step that waits begin. */
export function approveCommand(state: RunState): string | undefined {
  const waiting = waitsFor(state);
  if (!waiting) return undefined;
  const hash = state.plan?.hash ?? '';
  return `rollgate approve ${clusterOfRun(state)} --step ${waiting.step} --plan-hash ${hash} --reason "..."`;
}

function approval(state: RunState): ViewLine[] {
  const command = approveCommand(state);
  const waiting = waitsFor(state);
  if (!waiting || command === undefined) return [];
  const meaning = kindOf(state).approval?.(state);
  return [
    line(
      `waits for approval of ${waiting.step} (${waiting.title}); no answer by ${waiting.expiresAt} is a rejection`,
      'attention',
    ),
    ...(meaning === undefined ? [] : [line(`  ${meaning}`)]),
    line(`  ${command}`),
    line(`  rollgate reject ${clusterOfRun(state)} --step ${waiting.step} --reason "..."`),
    line('  in the Temporal UI: send the signal approve, or reject'),
  ];
}

/** The command by which the caller of a drained node gives it back. */
export function rejoinCommand(state: RunState): string | undefined {
  const node = drainedIn(state);
  return node === undefined ? undefined : `rollgate rejoin ${clusterOfRun(state)} ${node}`;
}

function caller(state: RunState): ViewLine[] {
  const command = rejoinCommand(state);
  const { status } = state;
  if (status.kind !== 'waiting-for-caller' || command === undefined) return [];
  const work = workOf(state, status.node);
  return [
    line(
      `${status.node} is out of service since ${status.since}: ${work}, and when it is up again:`,
      'attention',
    ),
    line(`  ${command}`),
    line('  in the Temporal UI: send the signal rejoin'),
  ];
}

/** What its caller is to do with a node that is out of service. */
function workOf({ nodes: all, direction }: RunState, id: string): string {
  const node = all.find((n) => n.id === id);
  if (!node || node.from === node.to) return 'take it down';
  return `install ${direction === 'forward' ? node.to : node.from}`;
}

/** What may be done about a step that has failed, while the run waits for that. */
export function decisionText(state: RunState): string | undefined {
  // Where no step has failed the run looks again by itself: a primary is waited for.
  if (state.status.kind !== 'blocked' || state.status.failure.step === undefined) return undefined;
  const others = state.direction === 'back' || isPastNoReturn(state) ? 'skip|abort' : 'skip|rollback|abort';
  const cluster = clusterOfRun(state);
  return `waits for a decision: rollgate retry ${cluster}, or rollgate ${others} ${cluster}`;
}

function failure(state: RunState): ViewLine[] {
  const failed = failedWith(state);
  const { cause } = state;
  const decision = decisionText(state);
  const prefix = ['blocked', 'ended'].includes(state.status.kind) ? '' : 'previous attempt: ';
  return [
    ...(failed
      ? [line(`${prefix}${failed.code}: ${failed.message}`, 'bad'), line(`  remedy: ${failed.remedy}`)]
      : []),
    ...(decision === undefined ? [] : [line(decision, 'attention')]),
    ...(cause
      ? [
          line(`turned back because of ${cause.code}: ${cause.message}`, 'attention'),
          line(`  remedy before it is tried again: ${cause.remedy}`),
        ]
      : []),
  ];
}

const shownGates = 6;

/** The gates that do not pass, and beside them the newest that do. */
function gates(state: RunState): ViewLine[] {
  if (state.status.kind === 'ended') return [];
  const held = state.gates.filter((g) => g.verdict !== 'pass');
  const passed = state.gates
    .filter((g) => g.verdict === 'pass')
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .slice(-Math.max(0, shownGates - held.length));
  return [...held, ...(held.length >= shownGates ? [] : passed)].map((g) =>
    line(gateText(g), g.verdict === 'pass' ? 'quiet' : 'attention'),
  );
}

const gateText = ({ name, node, verdict, observed, required }: GateVerdict): string =>
  `gate ${name}${node === undefined ? '' : ` ${node}`}: ${verdict}; observed: ${observed}; required: ${required}`;

export const takeoverText = ({ silent, by }: Takeover): string =>
  `the worker ${silent} fell silent, and ${by} went on`;

function switchoverText(h: SwitchoverRecord, named: boolean): string {
  const parts = [`switchover ${named ? `in shard ${h.group}, ` : ''}${h.from} → ${h.to ?? '?'}: ${h.result}`];
  if (h.epochBefore !== undefined) parts.push(`epoch ${h.epochBefore} → ${h.epochAfter ?? '?'}`);
  if (h.fencePosition) parts.push(`fenced at ${h.fencePosition.text}`);
  if (h.candidatePosition) parts.push(`candidate at ${h.candidatePosition.text}`);
  if (h.fencedAt !== undefined && h.promotedAt !== undefined) {
    parts.push(
      `from the order to stop until the promotion ${Date.parse(h.promotedAt) - Date.parse(h.fencedAt)} ms`,
    );
  }
  if (h.writeGapMs !== undefined) parts.push(`write gap ${h.writeGapMs} ms`);
  if (h.clientsWaitedMs !== undefined) parts.push(`clients waited ${h.clientsWaitedMs} ms at most`);
  if (h.takeover) parts.push(takeoverText(h.takeover));
  return parts.join(', ');
}

function switchText({ from, to, how, predicates, clearedAt, at, ...seen }: SwitchRecord): string {
  const { nodesAtLevel, position } = seen;
  const stands =
    at !== undefined
      ? `every node on it since ${at}${position ? `, from ${position.text} of the log on` : ''}`
      : clearedAt !== undefined
        ? `cleared at ${clearedAt}${nodesAtLevel.length > 0 ? `, on it: ${nodesAtLevel.join(', ')}` : ''}`
        : `not cleared yet${predicates.length > 0 ? `, true so far: ${predicates.map((p) => p.name).join(', ')}` : ''}`;
  return `version switch ${from} → ${to} (${how}): ${stands}`;
}

export function writesText(writes: NonNullable<RunState['writes']>): string {
  const [gap] = writes.writeGaps;
  const longest = gap ? `${gap.ms} ms${gap.group === undefined ? '' : ` (shard ${gap.group})`}` : 'none';
  const where = lostByGroup(writes.groups);
  const dark = (writes.unobserved ?? []).reduce((sum, g) => sum + g.ms, 0);
  return `writes acknowledged ${writes.acknowledged}, lost ${writes.lost}${where === '' ? '' : ` (${where})`}, unknown ${writes.unknown}, longest gap ${longest}${dark > 0 ? `, NOT OBSERVED for ${dark} ms` : ''}`;
}

function leftOver(state: RunState): ViewLine[] {
  const over = state.status.kind === 'ended';
  const rests = !over && state.restingSince !== undefined;
  return [
    ...(rests
      ? [line(`given back since ${state.restingSince ?? ''}, until it goes on: probe and update timers`)]
      : []),
    ...state.borrowed
      .filter((b) => !rests || b.kind !== 'probe')
      .map((b) =>
        line(
          over
            ? `STILL BORROWED ${b.id}; give back: ${b.giveBack}`
            : `borrowed ${b.id}; the run gives it back itself (by hand: ${b.giveBack})`,
          over ? 'bad' : 'plain',
        ),
      ),
    ...chaptersOf(state)
      .flatMap((chapter) => chapter.leftUndone)
      .map((l) => line(`LEFT UNDONE ${l.what}: ${l.error}; undo: ${l.command}`, 'bad')),
  ];
}

/** The line is there after the end of a run only if another run goes on from there. */
const goOn = ({ status, resumeHint }: RunState): ViewLine[] =>
  resumeHint === '' || (status.kind === 'ended' && resumeHint.startsWith('rollgate watch '))
    ? []
    : [line(`go on: ${resumeHint}`)];
