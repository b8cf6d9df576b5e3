import type { RunState } from '../run/state.js';
import { describeDeclined, type SafetyDeclaration } from './rules.js';
import type { PlannedSafety } from './state.js';

/** A kind of run inherits these rules if it changes nodes only through the shared steps in `workflows/nodes`. */
const sharedSteps: SafetyDeclaration = {
  restart: { covers: 'each restart' },
  candidate: { covers: 'each switchover' },
  attempt: { covers: 'each switchover' },
  health: { covers: 'the last step' },
  proof: { covers: 'the point of no return' },
};

const noSwitchover = { notApplicable: 'no switchover' };
const reversible = { notApplicable: 'no point of no return' };

/** Where each kind of run applies the safety rules. */
export const rulesByKind: Readonly<Record<RunState['kind'], SafetyDeclaration>> = {
  RollingUpgrade: sharedSteps,
  Maintenance: { ...sharedSteps, proof: reversible },
  ClusterGrowth: { ...sharedSteps, proof: { covers: 'each rebuild' } },
  StorageChange: { ...sharedSteps, proof: { covers: 'the deletion of either storage' } },
  VersionSwitch: {
    ...sharedSteps,
    restart: { notApplicable: 'no restart' },
    candidate: noSwitchover,
    attempt: noSwitchover,
  },
  NodeDrain: {
    ...sharedSteps,
    restart: { covers: 'the state before the drain' },
    proof: reversible,
  },
  ClusterFormation: {
    ...sharedSteps,
    restart: { covers: 'the restart of the standalone node' },
    proof: { covers: 'the hash of the restored data' },
  },
  InPlaceUpgrade: {
    restart: { covers: 'the cutover, on all nodes except the spare' },
    candidate: noSwitchover,
    attempt: { covers: 'the cutover' },
    health: { covers: 'the cutover, the finalization and the last step' },
    proof: { covers: 'the cutover and the deletion of the old data' },
  },
  StorageMigration: {
    restart: { notApplicable: 'no restart of a node that serves clients' },
    candidate: { covers: 'the settings, roles and schema of the target' },
    attempt: { covers: 'each cutover' },
    health: { covers: 'WAL archiving, before the cutover and the finalization' },
    proof: { covers: "the finalization, and a rollback that deletes the target's data" },
  },
};

export const nothingObserved: PlannedSafety = {
  comparesNodes: false,
  changes: [],
  working: [],
  unverified: [],
};

/** Adds what the kind of run and its settings leave unverified to what the system reported. */
export const planSafety = (
  kind: RunState['kind'],
  { probe }: { readonly probe: { readonly enabled: boolean } },
  observed = nothingObserved,
): PlannedSafety => ({
  ...observed,
  unverified: [
    ...observed.unverified,
    ...describeDeclined(rulesByKind[kind]),
    ...(probe.enabled
      ? []
      : [
          `lost writes and downtime: ${kind === 'NodeDrain' ? 'a drain has no write probe' : 'the write probe is disabled'}`,
        ]),
  ],
});
