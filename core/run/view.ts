import type { GateVerdict } from '../gates/gate.js';
import { kindOf } from '../kinds/registry.js';
import { isPastNoReturn } from '../kinds/rolling-upgrade/undo.js';
import { chaptersOf, clusterOfRun, isOver } from '../pipeline/chapter.js';
import { chapterName, stageText, describePipelineRollback } from '../pipeline/next-stage.js';
import { stepName } from '../plan/step-name.js';
import { capitalized } from '../format.js';
import { lostByGroup } from './ledger.js';
import { groupsOf } from './members.js';
import { isRollingBack, isPausedBy, pausesOf, describePause } from './pauses.js';
import type { NodeStatus, RunState, Stall, SwitchoverRecord, SwitchRecord, Takeover } from './state.js';
import {
  drainedNode,
  endedAtOf,
  currentFailure,
  outcomeOf,
  phaseOf,
  awaitedApproval,
  awaitedWindow,
} from './status.js';
import { describeUndo } from './undo.js';
import { line, type Tone, toneOfNode, type ViewBlock, type ViewLine } from './view-block.js';
import { describeChange, describeLeftUndone, verdictTexts } from './wording.js';

/*
 * A run is one operation on a cluster, such as an upgrade, and may be a stage of a pipeline of runs. `kindOf`
 * supplies the text that is specific to the operation. A gate is a health condition that a step waits for,
 * and `writes` holds the results of the probe, which sends test writes throughout the run.
 */

/**
 * Builds the status display of a run for `rollgate status`, `rollgate watch` and the Temporal UI, with the
 * most important information first.
 * @param now The current time in ISO 8601 format, for computing the rates of long operations.
 */
export function buildRunView(state: RunState, now: string): ViewBlock[] {
  const blocks: (ViewBlock | readonly ViewLine[])[] = [
    headerLines(state),
    stallLines(state),
    pauseTexts(state).map((text, i) => line(text, i === 0 ? 'attention' : 'plain')),
    windowTexts(state).map((text, i) => line(text, i === 0 ? 'attention' : 'plain')),
    // The probe results come early, because the Temporal UI truncates long output.
    [
      ...(state.writes
        ? [line(capitalized(writesText(state.writes)), state.writes.lost > 0 ? 'bad' : 'plain')]
        : []),
      ...state.faults.map((f) => line(`Injected fault: ${f.kind} during ${f.during} at ${f.at}`)),
    ],
    stageLines(state),
    kindOf(state).details?.(state, now) ?? [],
    withShards(nodeTable(state), state),
    approvalLines(state),
    rejoinLines(state),
    failureLines(state),
    gateLines(state),
    [
      ...state.switchovers.map((h) => line(switchoverText(h, groupsOf(state).length > 1))),
      ...state.switches.map((s) => line(switchText(s))),
    ],
    cleanupLines(state),
    [describeUndo(state), describePipelineRollback(state)].flatMap((text) =>
      text === undefined ? [] : [line(text)],
    ),
    reportLines(state),
    resumeLines(state),
  ];
  return blocks
    .map((block): ViewBlock => ('kind' in block ? block : { kind: 'lines', lines: block }))
    .map((block) => (block.kind === 'table' ? { ...block, head: block.head.map(capitalized) } : block))
    .filter((block) => (block.kind === 'lines' ? block.lines : block.rows).length > 0);
}

function headerLines(state: RunState): ViewLine[] {
  const { run, step } = state;
  const endedAt = endedAtOf(state);
  return [
    line(`${run.cluster}: ${run.system} ${kindOf(state).aim(state)}`, 'title'),
    line(
      `${phaseLabel(state)}: ${phaseOf(state)}${step === undefined ? '' : `, step ${stepName(step)}`}`,
      toneOf(state),
    ),
    line(
      `Run ${state.pipeline?.runId ?? run.id}, workflow ${run.workflowId}, plan ${state.plan?.hash ?? 'not created yet'}, started ${run.startedAt}${endedAt === undefined ? '' : `, ended ${endedAt}`}`,
      'quiet',
    ),
  ];
}

/**
 * Describes who paused the run and why, and how to resume it. `isPausedBy(state, undefined)` tests for an
 * operator's pause, as opposed to an application's.
 */
export function pauseTexts(state: RunState): string[] {
  const pauses = pausesOf(state);
  if (pauses.length === 0 || state.status.kind === 'ended') return [];
  const requesters = pauses.map(describePause).join(' and ');
  if (state.status.kind === 'paused')
    return [
      `Paused by ${requesters}. ${isPausedBy(state, undefined) ? 'To resume' : 'The run continues when that pause is lifted. To resume only this run now'}:`,
      `  rollgate resume ${clusterOfRun(state)}`,
    ];
  return isRollingBack(state) && !isPausedBy(state, undefined)
    ? [`The pause requested by ${requesters} does not apply during a rollback.`]
    : [`Pause requested by ${requesters}. The run will pause before its next step.`];
}

/** Describes the wait for a maintenance window and how to override it. */
export function windowTexts(state: RunState): string[] {
  const awaited = awaitedWindow(state);
  if (!awaited) return [];
  return [
    awaited.text,
    '  To override the schedule and start this step now:',
    `  rollgate proceed ${clusterOfRun(state)} --reason "..."`,
  ];
}

/**
 * Describes blocked writes, their causes, and how to unblock them. The database or a proxy reports `stall`,
 * whereas `probeStall` means only that test writes fail.
 */
function stallLines(state: RunState): ViewLine[] {
  const stalled = state.stall ?? state.probeStall;
  if (!stalled) return [];
  const { since, what, causes, relief } = stalled;
  return [
    line(`WRITES BLOCKED since ${since}: ${what}`, 'bad'),
    ...causes.flatMap(({ code, message, remedy }) => [
      line(`  ${code}: ${message}`, 'bad'),
      line(`  Fix: ${remedy}`),
    ]),
    ...(state.status.kind === 'ended' || !state.stall ? [] : unblockLines(state, relief)),
  ];
}

/** `relief` is set if a temporary setting override can unblock the writes, and `price` describes its cost. */
function unblockLines(state: RunState, relief: Stall['relief']): ViewLine[] {
  const intro = relief
    ? `To unblock writes immediately (${relief.price})`
    : 'To interrupt the current step and revert it if possible';
  const command = state.direction === 'back' || isPastNoReturn(state) ? 'abort' : 'rollback';
  return [line(`  ${intro}:`), line(`  rollgate ${command} ${clusterOfRun(state)} --reason "..."`)];
}

/** Distinguishes the outcome of a stage from that of its whole pipeline. */
function phaseLabel(state: RunState): string {
  if (state.status.kind !== 'ended') return 'Phase';
  return isOver(state) ? 'Outcome' : 'Stage outcome';
}

function toneOf(state: RunState): Tone {
  const outcome = outcomeOf(state);
  if (outcome === 'completed') return 'good';
  if (outcome !== 'running') return outcome === 'rolled-back' ? 'attention' : 'bad';
  return state.status.kind === 'running' || state.status.kind === 'paused' ? 'busy' : 'attention';
}

/** Describes the current pipeline stage, and the failures and probe results of earlier stages. */
function stageLines(state: RunState): ViewLine[] {
  const { pipeline, chapters = [] } = state;
  const text = stageText(state);
  if (!pipeline || text === undefined) return [];
  return [
    line(capitalized(text)),
    ...(pipeline.outcome === undefined ? [] : [line(`Pipeline outcome: ${pipeline.outcome}`)]),
    // A chapter is the stored state of a finished stage or stage rollback.
    ...chapters.flatMap((chapter) => {
      const { writes } = chapter;
      const failed = currentFailure(chapter) ?? chapter.cause;
      const name = chapterName(chapter, pipeline);
      return [
        ...(failed ? [line(`  ${name}: ${failed.code}: ${failed.message}`, 'bad')] : []),
        ...(writes ? [line(`  ${name}: ${writesText(writes)}`, writes.lost > 0 ? 'bad' : 'plain')] : []),
      ];
    }),
  ];
}

/** The number of filled cells in a node's five-cell progress bar. */
const progressCells: Readonly<Record<NodeStatus, number>> = {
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

function nodeTable(state: RunState): ViewBlock {
  const custom = kindOf(state).nodes?.(state);
  if (custom) return custom;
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
          ? `✗ ${n.reason?.replace(/\n[^]*/, ' …') ?? ''}`.trim()
          : '■'.repeat(progressCells[n.status]).padEnd(5, '□'),
      ],
    })),
  };
}

/** Adds a shard column to the node table and sorts by it, if there are several replication groups. */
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

/** Returns the command that approves the pending step, or `undefined` if no approval is pending. */
export function approveCommand(state: RunState): string | undefined {
  const waiting = awaitedApproval(state);
  if (!waiting) return undefined;
  const hash = state.plan?.hash ?? '';
  return `rollgate approve ${clusterOfRun(state)} --step ${stepName(waiting.step)} --plan-hash ${hash} --reason "..."`;
}

function approvalLines(state: RunState): ViewLine[] {
  const command = approveCommand(state);
  const waiting = awaitedApproval(state);
  if (!waiting || command === undefined) return [];
  const meaning = kindOf(state).approval?.(state);
  return [
    line(
      `Waiting for approval of step ${stepName(waiting.step)} (${waiting.title}). The request expires at ${waiting.expiresAt}.`,
      'attention',
    ),
    ...(meaning === undefined ? [] : [line(`  ${meaning}`)]),
    line(`  ${command}`),
    line(`  rollgate reject ${clusterOfRun(state)} --step ${stepName(waiting.step)} --reason "..."`),
    line('  In the Temporal UI, send the "approve" or "reject" signal.'),
  ];
}

/**
 * Returns the command that puts the drained node back in service, or `undefined` if the run is not waiting
 * for one.
 */
export function rejoinCommand(state: RunState): string | undefined {
  const node = drainedNode(state);
  return node === undefined ? undefined : `rollgate rejoin ${clusterOfRun(state)} ${node}`;
}

function rejoinLines(state: RunState): ViewLine[] {
  const command = rejoinCommand(state);
  const { status } = state;
  if (status.kind !== 'waiting-for-caller' || command === undefined) return [];
  const work = maintenanceText(state, status.node);
  return [
    line(
      `${status.node} has been out of service since ${status.since}. ${work}. When the node is back up, run:`,
      'attention',
    ),
    line(`  ${command}`),
    line('  In the Temporal UI, send the "rejoin" signal.'),
  ];
}

/** Tells the operator what to do with a node that is out of service. */
function maintenanceText({ nodes, direction }: RunState, id: string): string {
  const node = nodes.find((n) => n.id === id);
  if (!node || node.from === node.to) return 'You can now stop the node for maintenance';
  return `Install version ${direction === 'forward' ? node.to : node.from} on the node`;
}

/** Lists the operator's options after a failed step, or returns `undefined` if the run needs no decision. */
export function decisionText(state: RunState): string | undefined {
  // A run that is blocked without a failed step is waiting for a primary and retries automatically.
  if (state.status.kind !== 'blocked' || state.status.failure.step === undefined) return undefined;
  const others = state.direction === 'back' || isPastNoReturn(state) ? 'skip|abort' : 'skip|rollback|abort';
  const cluster = clusterOfRun(state);
  return `Waiting for an operator. Run rollgate retry ${cluster} or rollgate ${others} ${cluster}`;
}

function failureLines(state: RunState): ViewLine[] {
  const failed = currentFailure(state);
  const { cause } = state;
  const decision = decisionText(state);
  const prefix = ['blocked', 'ended'].includes(state.status.kind) ? '' : 'Previous attempt: ';
  return [
    ...(failed
      ? [line(`${prefix}${failed.code}: ${failed.message}`, 'bad'), line(`  Fix: ${failed.remedy}`)]
      : []),
    ...(decision === undefined ? [] : [line(decision, 'attention')]),
    ...(cause
      ? [
          line(`Rollback triggered by ${cause.code}: ${cause.message}`, 'attention'),
          line(`  Before starting a new run: ${cause.remedy}`),
        ]
      : []),
  ];
}

const shownGates = 6;

/** Lists the gates that have not passed, followed by the most recently passed ones. */
function gateLines(state: RunState): ViewLine[] {
  if (state.status.kind === 'ended') return [];
  const unmet = state.gates.filter((g) => g.verdict !== 'pass');
  const passed = state.gates
    .filter((g) => g.verdict === 'pass')
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .slice(-Math.max(0, shownGates - unmet.length));
  // If no lines remain, `slice(-0)` above keeps every passed gate, so they are dropped here.
  return [...unmet, ...(unmet.length >= shownGates ? [] : passed)].map((g) =>
    line(gateText(g), g.verdict === 'pass' ? 'quiet' : 'attention'),
  );
}

const gateText = ({ name, node, verdict, observed, required }: GateVerdict): string =>
  `Gate ${name}${node === undefined ? '' : ` on ${node}`} ${verdictTexts[verdict]}: ${observed}${verdict === 'pass' ? '' : ` (required: ${required})`}`;

export const takeoverText = ({ silent, by }: Takeover): string =>
  `worker ${by} took over after worker ${silent} stopped responding`;

const switchoverResults: Readonly<Record<SwitchoverRecord['result'], string>> = {
  'in-progress': 'in progress',
  done: 'completed',
  restored: 'not completed (primary unchanged)',
  failed: 'failed',
};

function switchoverText(h: SwitchoverRecord, showShard: boolean): string {
  const parts = [
    `Switchover ${h.from} → ${h.to ?? '?'}${showShard ? ` in shard ${h.group}` : ''}: ${switchoverResults[h.result]}`,
  ];
  if (h.epochBefore !== undefined) parts.push(`epoch ${h.epochBefore} → ${h.epochAfter ?? '?'}`);
  if (h.fencePosition) parts.push(`fenced at ${h.fencePosition.text}`);
  if (h.candidatePosition) parts.push(`replica replayed to ${h.candidatePosition.text}`);
  if (h.fencedAt !== undefined && h.promotedAt !== undefined) {
    parts.push(`${Date.parse(h.promotedAt) - Date.parse(h.fencedAt)} ms from shutdown request to promotion`);
  }
  if (h.writeGapMs !== undefined) parts.push(`write gap ${h.writeGapMs} ms`);
  if (h.clientsWaitedMs !== undefined) parts.push(`clients paused for at most ${h.clientsWaitedMs} ms`);
  if (h.takeover) parts.push(takeoverText(h.takeover));
  return parts.join(', ');
}

const switchMethods: Readonly<Record<SwitchRecord['how'], string>> = {
  'by-command': 'by command',
  'by-last-node': 'automatic after the last node is upgraded',
  lower: 'downgrade',
  cancel: 'canceling a downgrade',
};

/**
 * Describes a version switch, which changes the cluster's feature level and is unrelated to a switchover.
 */
function switchText({ from, to, how, predicates, clearedAt, at, ...record }: SwitchRecord): string {
  const { nodesAtLevel, position } = record;
  const title = `Version switch ${from} → ${to} (${switchMethods[how]})`;
  if (at !== undefined)
    return `${title}: active on all nodes since ${at}${position ? ` (log position ${position.text})` : ''}`;
  if (clearedAt !== undefined)
    return `${title}: preconditions met at ${clearedAt}${nodesAtLevel.length > 0 ? `, active on ${nodesAtLevel.join(', ')}` : ''}`;
  return `${title}: pending${predicates.length > 0 ? ` (gates passed so far: ${predicates.map((p) => p.name).join(', ')})` : ''}`;
}

export function writesText(writes: NonNullable<RunState['writes']>): string {
  const [gap] = writes.writeGaps;
  const longest = gap
    ? `longest write gap ${gap.ms} ms${gap.group === undefined ? '' : ` (shard ${gap.group})`}`
    : 'no write gap';
  const where = lostByGroup(writes.groups);
  const unobservedMs = (writes.unobserved ?? []).reduce((sum, g) => sum + g.ms, 0);
  return `probe writes: ${writes.acknowledged} acknowledged, ${writes.lost} lost${where === '' ? '' : ` (${where})`}, ${writes.unknown} with unknown outcome, ${longest}${unobservedMs > 0 ? `, NOT OBSERVED for ${unobservedMs} ms` : ''}`;
}

/** Lists the active temporary changes (`borrowed`) and the undo actions that failed. */
function cleanupLines(state: RunState): ViewLine[] {
  const ended = state.status.kind === 'ended';
  const isIdle = !ended && state.restingSince !== undefined;
  return [
    ...(isIdle
      ? [
          line(
            `Idle since ${state.restingSince ?? ''}. Until the run continues, the probe is stopped and the hosts' automatic package updates are no longer suspended.`,
          ),
        ]
      : []),
    ...(!ended && state.borrowed.length > 0
      ? [
          line(
            'The run will undo these temporary changes. Undo them manually, as shown in parentheses, only if the run cannot finish.',
          ),
        ]
      : []),
    ...state.borrowed
      .filter((b) => !isIdle || b.kind !== 'probe')
      .map((b) =>
        line(
          ended
            ? `NOT CLEANED UP: ${describeChange(b.id) ?? b.name}. Manual cleanup: ${b.giveBack}`
            : `- ${describeChange(b.id) ?? b.name} (${b.giveBack})`,
          ended ? 'bad' : 'plain',
        ),
      ),
    ...chaptersOf(state)
      .flatMap((chapter) => chapter.leftUndone)
      .map((l) =>
        line(
          `ACTION REQUIRED: ${describeLeftUndone(l.what)}${l.error === '' ? '' : ` (${l.error})`}. Fix: ${l.command}`,
          'bad',
        ),
      ),
  ];
}

function reportLines(state: RunState): ViewLine[] {
  // A terminated workflow neither records its outcome nor writes a report.
  const hasRecordedOutcome = state.timeline.some(({ outcome }) => outcome !== undefined);
  if (!isOver(state) || !hasRecordedOutcome || state.leftUndone.some((l) => l.what === 'report')) return [];
  const runId = state.pipeline?.runId ?? state.run.id;
  return [
    line(`Report: ${runId}/report.html in the worker's artifacts directory`),
    line(`  To write a local copy: rollgate report ${clusterOfRun(state)} --run-id ${runId}`),
  ];
}

/**
 * Shows the command to follow or continue the run. A finished run has one only if a new run can continue its
 * work.
 */
function resumeLines({ status, resumeHint }: RunState): ViewLine[] {
  const isWatch = resumeHint.startsWith('rollgate watch ');
  if (resumeHint === '' || (status.kind === 'ended' && isWatch)) return [];
  return [line(`${isWatch ? 'To follow the run' : 'To continue'}: ${resumeHint}`)];
}
