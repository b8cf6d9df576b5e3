import { canRollBack, commandName, decisionText, withoutRequests } from './choices.js';
import { totalWrites } from '../api/summary.js';
import type { GateVerdict } from '../gates/gate.js';
import { kindOf } from '../kinds/registry.js';
import { chaptersOf, clusterOfRun, isOver } from '../pipeline/chapter.js';
import { chapterName, stageText, describePipelineRollback } from '../pipeline/next-stage.js';
import { stepName } from '../plan/step-name.js';
import { capitalized } from '../format.js';
import { lostByGroup } from './ledger.js';
import { groupsOf } from './members.js';
import { isRollingBack, isPausedBy, pausesOf, describePause } from './pauses.js';
import type { NodeStatus, RunState, Stall, SwitchoverRecord, SwitchRecord } from './state.js';
import {
  drainedNode,
  endedAtOf,
  currentFailure,
  outcomeOf,
  phaseOf,
  awaitedApproval,
  awaitedWindow,
} from './status.js';
import { takeoverText } from './takeover.js';
import { describeUndo } from './undo.js';
import {
  followUpLine,
  line,
  type Tone,
  toneOfNode,
  type ViewBlock,
  type ViewLine,
  blocksOf,
} from './view-block.js';
import {
  describeChange,
  describeLeftUndone,
  verdictTexts,
  switchoverResults,
  switchMethods,
} from './wording.js';
import { progressText } from './progress.js';
import { hasVirtualIp, routersOf } from '../plan/input.js';
import { unverifiedIn } from '../safety/unverified.js';
import { serviceName } from '../service-name.js';

/**
 * The most important information comes first.
 * @param now The current time in ISO 8601 format, or `undefined` if the display is read later.
 */
export function buildRunView(state: RunState, now?: string): ViewBlock[] {
  return blocksOf([
    headerLines(state),
    stallLines(state),
    progressLines(state, now),
    retryTexts(state).map((text) => line(text, 'attention')),
    rejectedRequestLines(state),
    pauseTexts(state).map((text, i) => line(text, i === 0 ? 'attention' : 'plain')),
    windowTexts(state).map((text, i) => line(text, i === 0 ? 'attention' : 'plain')),
    // The probe results come early, because the Temporal UI truncates long output.
    [
      ...(state.writes
        ? [line(capitalized(writesText(state.writes)), state.writes.lost > 0 ? 'bad' : 'plain')]
        : []),
      ...(state.writes && (routersOf(state.spec.cluster).length > 0 || hasVirtualIp(state.spec.cluster))
        ? [
            line(
              '  The probe connects directly to the nodes. Clients of a proxy or virtual IP can wait longer.',
            ),
          ]
        : []),
      ...state.faults.map((f) => line(`Injected fault: ${f.kind} during ${f.during} at ${f.at}`)),
    ],
    stageLines(state),
    kindOf(state).details?.(state) ?? [],
    (state.followUps ?? []).map(followUpLine),
    state.status.kind === 'ended' ? unverifiedIn(state).map((entry) => line(`Not verified: ${entry}`)) : [],
    withShards(nodeTable(state), state),
    approvalLines(state),
    rejoinLines(state),
    failureLines(state),
    gateLines(state),
    [
      ...state.switchovers.map((record) => line(switchoverText(record, groupsOf(state).length > 1))),
      ...state.switches.map((s) => line(switchText(s))),
    ],
    cleanupLines(state),
    [describeUndo(state), describePipelineRollback(state)].flatMap((text) =>
      text === undefined ? [] : [line(text)],
    ),
    reportLines(state),
    resumeLines(state),
  ]).map((block) => (block.kind === 'table' ? { ...block, head: block.head.map(capitalized) } : block));
}

function headerLines(state: RunState): ViewLine[] {
  const { run, step, pipeline } = state;
  const stage = pipeline ? ` (stage ${pipeline.stage + 1} of pipeline ${pipeline.name})` : '';
  const endedAt = endedAtOf(state);
  return [
    line(`${run.cluster}: ${serviceName(run)} ${kindOf(state).aim(state)}${stage}`, 'title'),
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

export const retryTexts = ({ retriedErrors = [] }: RunState): string[] =>
  retriedErrors.map((message) => `Retrying after an error: ${message}`);

const progressLines = ({ status, dataProgress = [] }: RunState, now: string | undefined): ViewLine[] =>
  status.kind === 'ended'
    ? []
    : dataProgress.map((p) => line(progressText(p, now), p.isStale ? 'attention' : 'busy'));

function waitingSince(state: RunState): string | undefined {
  const { status } = state;
  if (status.kind === 'blocked') return status.failure.at;
  if (status.kind === 'paused') return pausesOf(state)[0]?.at;
  if (status.kind === 'waiting-for-caller') return status.since;
  return (awaitedApproval(state) ?? awaitedWindow(state))?.since;
}

/** Shows the latest rejected request of the current wait, because the sender of a signal gets no response. */
function rejectedRequestLines(state: RunState): ViewLine[] {
  const since = waitingSince(state);
  const rejected = state.decisions.findLast(({ accepted }) => !accepted);
  if (since === undefined || !rejected || Date.parse(rejected.at) < Date.parse(since)) return [];
  const { action, by, at, note } = rejected;
  return [
    line(`Ignored "${action}" from ${by} at ${at}${note === undefined ? '' : `: ${note}`}`, 'attention'),
  ];
}

const requiresSignatures = (state: RunState): boolean => state.authorization?.requiresSignatures === true;

const signingFlag = (state: RunState): string => (requiresSignatures(state) ? ' --signing-key KEY' : '');

export function pauseTexts(state: RunState): string[] {
  const pauses = pausesOf(state);
  if (pauses.length === 0 || state.status.kind === 'ended') return [];
  const isPausedByOperator = isPausedBy(state, undefined);
  const requesters = pauses.map(describePause).join(' and ');
  if (state.status.kind === 'paused')
    return [
      `Paused by ${requesters}. ${isPausedByOperator ? 'To resume' : 'The run continues when that pause is lifted. To resume only this run now'}:`,
      `  rollgate resume ${clusterOfRun(state)}`,
    ];
  return isRollingBack(state) && !isPausedByOperator
    ? [`The pause requested by ${requesters} does not apply during a rollback.`]
    : [`Pause requested by ${requesters}. The run will pause before its next step.`];
}

export function windowTexts(state: RunState): string[] {
  const awaited = awaitedWindow(state);
  if (!awaited) return [];
  return [
    awaited.text,
    '  To override the schedule and start this step now:',
    `  rollgate proceed ${clusterOfRun(state)}${signingFlag(state)} --reason "..."`,
  ];
}

function stallLines(state: RunState): ViewLine[] {
  const stalled = state.stall ?? state.probeStall;
  if (!stalled) return [];
  const { since, what, causes, relief } = stalled;
  if (kindOf(state).isOutagePlanned?.(state))
    return [line(`Writes are paused as planned since ${since}`, 'attention')];
  return [
    line(`WRITES BLOCKED since ${since}: ${what}`, 'bad'),
    ...causes.flatMap(({ code, message, remedy }) => [
      line(`  ${code}: ${message}`, 'bad'),
      line(`  Fix: ${remedy}`),
    ]),
    ...(state.status.kind === 'ended' || !state.stall ? [] : unblockLines(state, relief)),
  ];
}

function unblockLines(state: RunState, settingOverride: Stall['relief']): ViewLine[] {
  const intro = settingOverride
    ? `To unblock writes immediately (${settingOverride.price})`
    : 'To interrupt the current step and revert it if possible';
  const command = commandName(state, canRollBack(state) ? 'rollback' : 'abort');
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

function stageLines(state: RunState): ViewLine[] {
  const { pipeline, chapters: finishedStages = [] } = state;
  const text = stageText(state);
  if (!pipeline || text === undefined) return [];
  const total = totalWrites(chaptersOf(state));
  const totals = total
    ? `; probe writes in all stages: ${total.acknowledged} acknowledged, ${total.lost} lost`
    : '';
  return [
    line(capitalized(text)),
    ...(pipeline.outcome === undefined ? [] : [line(`Pipeline outcome: ${pipeline.outcome}${totals}`)]),
    ...finishedStages.flatMap((stage) => {
      const { writes } = stage;
      const failed = currentFailure(stage) ?? stage.cause;
      const name = chapterName(stage, pipeline);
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

export function approveCommand(state: RunState): string | undefined {
  const waiting = awaitedApproval(state);
  if (!waiting) return undefined;
  const hash = state.plan?.hash ?? '';
  return `rollgate approve ${clusterOfRun(state)} --step ${stepName(waiting.step)} --plan-hash ${hash}${signingFlag(state)} --reason "..."`;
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
    ...(requiresSignatures(state)
      ? [
          line(
            '  The "approve" signal requires a signature. To print its payload, add --print-signed to the approve command.',
          ),
        ]
      : []),
  ];
}

export function rejoinCommand(state: RunState): string | undefined {
  const node = drainedNode(state);
  return node === undefined ? undefined : `rollgate rejoin ${clusterOfRun(state)} ${node}`;
}

export const watchCommand = (state: RunState): string => `rollgate watch ${clusterOfRun(state)}`;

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

function maintenanceText({ nodes, direction }: RunState, id: string): string {
  const node = nodes.find((n) => n.id === id);
  if (!node || node.from === node.to) return 'You can now stop the node for maintenance';
  return `Install version ${direction === 'forward' ? node.to : node.from} on the node`;
}

function failureLines(state: RunState): ViewLine[] {
  const failed = currentFailure(state);
  const { cause } = state;
  const decision = decisionText(state);
  const prefix = ['blocked', 'ended'].includes(state.status.kind) ? '' : 'Previous attempt: ';
  return [
    ...(failed
      ? [
          line(`${prefix}${failed.code}: ${failed.message}`, 'bad'),
          line(`  Fix: ${state.status.kind === 'ended' ? withoutRequests(failed.remedy) : failed.remedy}`),
        ]
      : []),
    ...(decision === undefined ? [] : [line(decision, 'attention')]),
    ...(cause
      ? [
          line(`Rollback triggered by ${cause.code}: ${cause.message}`, 'attention'),
          line(`  Before starting a new run: ${withoutRequests(cause.remedy)}`),
        ]
      : []),
  ];
}

const shownGates = 6;

function gateLines(state: RunState): ViewLine[] {
  if (state.status.kind === 'ended') return [];
  const unmet = state.gates.filter((g) => g.verdict !== 'pass');
  const passed = state.gates
    .filter((g) => g.verdict === 'pass')
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const spareLines = shownGates - unmet.length;
  return [...unmet, ...(spareLines > 0 ? passed.slice(-spareLines) : [])].map((g) =>
    line(gateText(g), g.verdict === 'pass' ? 'quiet' : 'attention'),
  );
}

const gateText = ({ name, node, verdict, observed, required, at }: GateVerdict): string =>
  `Gate ${name}${node === undefined ? '' : ` on ${node}`} ${verdictTexts[verdict]}: ${observed}${verdict === 'pass' ? ` (as of ${at})` : ` (required: ${required})`}`;

function switchoverText(record: SwitchoverRecord, showShard: boolean): string {
  const parts = [
    `Switchover ${record.from} → ${record.to ?? '?'}${showShard ? ` in shard ${record.group}` : ''}: ${switchoverResults[record.result]}`,
  ];
  if (record.epochBefore !== undefined)
    parts.push(`epoch ${record.epochBefore} → ${record.epochAfter ?? '?'}`);
  if (record.fencePosition) parts.push(`fenced at ${record.fencePosition.text}`);
  if (record.candidatePosition) parts.push(`replica replayed to ${record.candidatePosition.text}`);
  if (record.fencedAt !== undefined && record.promotedAt !== undefined) {
    parts.push(
      `${Date.parse(record.promotedAt) - Date.parse(record.fencedAt)} ms from the start of fencing to promotion`,
    );
  }
  if (record.writeGapMs !== undefined) parts.push(`write gap ${record.writeGapMs} ms`);
  if (record.clientsWaitedMs !== undefined)
    parts.push(`clients paused for at most ${record.clientsWaitedMs} ms`);
  if (record.takeover) parts.push(takeoverText(record.takeover));
  return parts.join(', ');
}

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

function cleanupLines(state: RunState): ViewLine[] {
  const { borrowed: temporaryChanges, restingSince: idleSince } = state;
  const hasEnded = state.status.kind === 'ended';
  const isIdle = !hasEnded && idleSince !== undefined;
  const lines: ViewLine[] = [];
  if (isIdle) lines.push(line(`Idle since ${idleSince}. ${idleNotice}`));
  if (!hasEnded && temporaryChanges.length > 0) lines.push(line(temporaryChangesNotice));
  for (const { id, kind, name, giveBack: undoCommand } of temporaryChanges) {
    // The next loop lists this change with its error and its fix.
    if (hasEnded && state.leftUndone.some(({ what }) => what === id)) continue;
    const change = describeChange(id) ?? name;
    if (hasEnded) lines.push(line(`NOT CLEANED UP: ${change}. Manual cleanup: ${undoCommand}`, 'bad'));
    else if (!isIdle || kind !== 'probe') lines.push(line(`- ${change} (${undoCommand})`));
  }
  for (const { what, error, command } of chaptersOf(state).flatMap((stage) => stage.leftUndone)) {
    const detail = error === '' ? '' : ` (${error})`;
    lines.push(line(`ACTION REQUIRED: ${describeLeftUndone(what)}${detail}. Fix: ${command}`, 'bad'));
  }
  return lines;
}

const idleNotice =
  "Until the run continues, the probe is stopped and the hosts' automatic package updates are no longer suspended.";
const temporaryChangesNotice =
  'The run will undo these temporary changes. Undo them manually, as shown in parentheses, only if the run cannot finish.';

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

/** A finished run has a command only if a new run can continue its work. */
function resumeLines({ status, resumeHint }: RunState): ViewLine[] {
  const isWatch = resumeHint.startsWith('rollgate watch ');
  if (resumeHint === '' || (status.kind === 'ended' && isWatch)) return [];
  return [line(`${isWatch ? 'To follow the run' : 'To continue'}: ${resumeHint}`)];
}
