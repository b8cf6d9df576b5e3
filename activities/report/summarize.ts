import type { FormationRunState } from '../../core/kinds/cluster-formation/types.js';
import { migrationIn } from '../../core/kinds/major-upgrade/types.js';
import type { NodeProgress, RunState } from '../../core/index.js';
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
import { gapOfSwitchover, measurementOf, summarizeMigration, summarizeWrites } from './summarize-writes.js';
import type { Summary } from './summary-schema.js';
import { writePauseOf } from '../../core/kinds/in-place-upgrade/kind.js';
import { unverifiedIn } from '../../core/safety/unverified.js';
import { backupCoverage } from '../../core/run/backup-coverage.js';

/**
 * The text and HTML reports are rendered from the result. Records with the same shape in the state and the
 * summary are passed through.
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
    steps: state.steps.map(({ id, title, startedAt, endedAt, result }) => ({
      id,
      title,
      startedAt,
      endedAt,
      result,
    })),
    nodes: state.nodes.map((n) => ({ ...n, roleAfter: roleAfter(n, state) })),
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
    ...summarizeFormation(state),
    migration: summarizeMigration(state, asOf),
    writePause: 'inPlace' in state ? writePauseOf(state) : undefined,
    gates: state.gates,
    measurement: measurementOf(state),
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

type FormationFields =
  | 'seed'
  | 'stages'
  | 'mode'
  | 'checkpoint'
  | 'checkpoints'
  | 'keptStandalone'
  | 'snapshot'
  | 'expansion'
  | 'membership';

function summarizeFormation(state: RunState): Partial<Pick<Summary, FormationFields>> {
  if (state.kind === 'ClusterGrowth') {
    const { seed, membership, spec } = state;
    if (!seed) return membership ? { membership } : {};
    const { mode, checkpoints, expansion } = seed;
    const checkpoint = seed.checkpoint === '' ? undefined : seed.checkpoint;
    return {
      membership,
      seed: spec.growth.seed,
      mode,
      checkpoint,
      checkpoints,
      expansion,
      keptStandalone: seed.kept,
    };
  }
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

/**
 * Returns the seed's conversion state. The initial value is a placeholder, so the result is `undefined` until
 * the seed has been inspected.
 */
function modeOf(state: FormationRunState): Summary['mode'] {
  const { formation } = state;
  const wasInspected = formation.checkpoint !== '' || formation.wasRunning !== undefined;
  return wasInspected || outcomeOf(state) === 'rolled-back' ? formation.mode : undefined;
}

/**
 * Returns a node's final role. A seed that is not yet a cluster member reports no role, so its conversion
 * state is used instead.
 */
function roleAfter(node: NodeProgress, state: RunState): string {
  // In a major upgrade, the role is `source` or `destination`, which a cutover does not change.
  if ('migration' in state) return node.roleBefore;
  const mode = 'formation' in state && node.id === state.spec.formation.seed ? modeOf(state) : undefined;
  return mode !== undefined && mode !== 'cluster' ? mode : (node.roleAfter ?? 'unknown');
}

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
