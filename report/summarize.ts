import { type FormationRunState, migrationIn, type NodeProgress, type RunState } from '../core/index.js';
import { kindOfSpec } from '../core/kinds/registry.js';
import { endedAtOf, failedWith, outcomeOf, phaseOf, waitsFor, windowAwaited } from '../core/run/status.js';
import { withStructuredFields } from './legacy-events.js';
import { gapOfSwitchover, measurementOf, migrationOf, writesOf } from './summarize-writes.js';
import type { Summary } from './summary-schema.js';

/**
 * What a run leaves for programs, from its state alone: for a finished run and for one in progress. Records that a state
 * and its summary share are handed on as they are; the schema says what each of them has.
 */
export function summarize(state: RunState): Summary {
  const { run, plan } = state;
  const asOf = latestTime(state);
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
    steps: state.steps,
    nodes: state.nodes.map((n) => ({ ...n, roleAfter: roleAfter(n, state) })),
    switchovers: state.switchovers.map((h) => ({
      ...h,
      how: plan?.means?.switchover,
      fencePosition: h.fencePosition?.text,
      candidatePosition: h.candidatePosition?.text,
      ...gapOfSwitchover(h, state, asOf),
    })),
    switch: switches.at(-1),
    switches,
    backups: state.backups,
    ...formationOf(state),
    migration: migrationOf(state, asOf),
    gates: state.gates,
    measurement: measurementOf(state),
    writes: state.writes && writesOf(state.writes, state, asOf),
    stall: stallOf(state),
    waiting: waitsFor(state),
    waitingForWindow: windowAwaited(state),
    windowWaits: state.waits,
    decisions: state.decisions,
    borrowed: state.borrowed,
    leftUndone: state.leftUndone,
    followUps: state.followUps,
    windows: plan?.windows ?? [],
    failure: failedWith(state),
    cause: state.cause,
    resumeHint: state.resumeHint,
    faults: state.faults,
    timeline: state.timeline.map(withStructuredFields),
  };
}

type FormationFields =
  'seed' | 'stages' | 'mode' | 'checkpoint' | 'checkpoints' | 'keptStandalone' | 'snapshot';

function formationOf(state: RunState): Partial<Pick<Summary, FormationFields>> {
  if (!('formation' in state)) return {};
  const { spec, formation } = state;
  const { snapshot } = formation;
  return {
    seed: spec.formation.seed,
    stages: spec.stages,
    mode: modeOf(state),
    checkpoint: formation.checkpoint === '' ? undefined : formation.checkpoint,
    checkpoints: formation.checkpoints,
    keptStandalone: formation.kept,
    snapshot: snapshot && {
      content: snapshot.content,
      sha256: snapshot.sha256,
      hash: snapshot.hash,
      bytes: snapshot.bytes,
    },
  };
}

/** The state begins with a mode that nobody has read yet: it counts once the seed has been looked at. */
function modeOf(state: FormationRunState): Summary['mode'] {
  const { formation } = state;
  const seen = formation.checkpoint !== '' || formation.wasRunning !== undefined;
  return seen || outcomeOf(state) === 'rolled-back' ? formation.mode : undefined;
}

/** A seed that has not served yet answers nobody: its mode file says what it is. */
function roleAfter(node: NodeProgress, state: RunState): string {
  // The side that a node is on does not change, whoever takes the writes.
  if ('migration' in state) return node.roleBefore;
  const mode = 'formation' in state && node.id === state.spec.formation.seed ? modeOf(state) : undefined;
  return mode !== undefined && mode !== 'cluster' ? mode : (node.roleAfter ?? 'unknown');
}

/** The last moment the state tells of: where a run in progress stands. */
function latestTime(state: RunState): string {
  const times = [
    state.run.startedAt,
    endedAtOf(state),
    state.timeline.at(-1)?.at,
    state.samples.at(-1)?.at,
    ...state.steps.flatMap((s) => [s.startedAt, s.endedAt]),
    ...state.gates.map((g) => g.at),
    migrationIn(state)?.phases.at(-1)?.at,
    migrationIn(state)?.validations.at(-1)?.endedAt,
  ].filter((t) => t !== undefined);
  return times.reduce((a, b) => (Date.parse(b) > Date.parse(a) ? b : a));
}

function stallOf(state: RunState): Summary['stall'] {
  const stall = state.stall ?? state.probeStall;
  if (!stall) return undefined;
  const causes = stall.causes.map(({ code, message, remedy }) => ({ code, message, remedy }));
  return { since: stall.since, what: stall.what, causes };
}
