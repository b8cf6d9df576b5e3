import type { RunState } from '../../core/index.js';
import { kindOfSpec } from '../../core/kinds/registry.js';
import {
  endedAtOf,
  currentFailure,
  outcomeOf,
  phaseOf,
  awaitedApproval,
  awaitedWindow,
} from '../../core/run/status.js';
import { withStructuredFields } from './legacy-events.js';
import { gapOfSwitchover, measurementOf, summarizeWrites } from './summarize-writes.js';
import type { Summary } from './summary-schema.js';
import { unverifiedIn } from '../../core/safety/unverified.js';
import { backupCoverage } from '../../core/run/backup-coverage.js';
import { kindReportOf } from './kinds/registry.js';

/**
 * The text and HTML reports are rendered from the result. Records with the same shape in the state and the
 * summary are passed through.
 */
export function summarize(state: RunState): Summary {
  const { run, plan } = state;
  const asOf = latestTime(state);
  const kind = kindReportOf(state);
  const { measurement = measurementOf(state), ...kindFields } = kind?.fields?.(state, asOf) ?? {};
  const switches = state.switches.map((s) => ({
    ...s,
    from: s.from === '' ? 'unknown' : s.from,
    position: s.position?.text,
  }));
  return {
    schemaVersion: 1,
    run: {
      ...run,
      kind: state.kind,
      target: kindOfSpec(state.spec).target(state.spec),
      endedAt: endedAtOf(state),
      outcome: outcomeOf(state),
    },
    direction: state.direction,
    phase: phaseOf(state),
    asOf,
    plan: plan && {
      hash: plan.hash,
      kind: plan.kind,
      steps: plan.steps.map(({ id, title, action, reversibility, approval }) => ({
        id,
        title,
        node: action.kind === 'replace' ? action.node : undefined,
        reversibility,
        approval,
      })),
      refusals: plan.refusals,
      notes: plan.notes,
      pointOfNoReturn: plan.pointOfNoReturn,
    },
    steps: state.steps.map(({ id, title, startedAt, endedAt, result }) => ({
      id,
      title,
      startedAt,
      endedAt,
      result,
    })),
    nodes: state.nodes.map((n) => ({
      ...n,
      roleAfter: kind?.roleAfter?.(state, n) ?? n.roleAfter ?? 'unknown',
    })),
    switchovers: state.switchovers.map((s) => ({
      ...s,
      how: plan?.means?.switchover,
      fencePosition: s.fencePosition?.text,
      candidatePosition: s.candidatePosition?.text,
      ...gapOfSwitchover(s, state, asOf),
    })),
    switch: switches.at(-1),
    switches,
    backups: state.backups,
    ...kindFields,
    gates: state.gates,
    measurement,
    writes: state.writes && summarizeWrites(state.writes, state, asOf),
    stall: stallOf(state),
    waiting: awaitedApproval(state),
    waitingForWindow: awaitedWindow(state),
    windowWaits: state.waits,
    starter: state.starter,
    decisions: state.decisions.map((decision) => ({ ...decision, verified: decision.verified === true })),
    borrowed: state.borrowed,
    leftUndone: state.leftUndone,
    followUps: state.followUps,
    ...(backupCoverage(state) && { backupCoverage: backupCoverage(state) }),
    ...(unverifiedIn(state).length > 0 && { unverified: unverifiedIn(state) }),
    // These are acknowledged risks, not maintenance windows.
    windows: plan?.windows ?? [],
    failure: currentFailure(state),
    cause: state.cause,
    resumeHint: state.resumeHint,
    faults: state.faults,
    timeline: state.timeline.map(withStructuredFields),
  };
}

function latestTime(state: RunState): string {
  const times = [
    state.run.startedAt,
    endedAtOf(state),
    state.timeline.at(-1)?.at,
    state.samples.at(-1)?.at,
    ...state.steps.flatMap((s) => [s.startedAt, s.endedAt]),
    ...state.gates.map((g) => g.at),
    ...(kindReportOf(state)?.times?.(state) ?? []),
  ].filter((t) => t !== undefined);
  return times.reduce((a, b) => (Date.parse(b) > Date.parse(a) ? b : a));
}

function stallOf(state: RunState): Summary['stall'] {
  const stall = state.stall ?? state.probeStall;
  if (!stall) return undefined;
  const causes = stall.causes.map(({ code, message, remedy }) => ({ code, message, remedy }));
  return { since: stall.since, what: stall.what, causes };
}
