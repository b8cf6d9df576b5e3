import type { Plan } from '../plan/plan.js';
import type { RunSpec } from '../run/documents.js';
import type { ClusterSpec } from '../spec.js';
import type { ReleaseTrainSpec } from './spec.js';
import { kindOfTrain, runSettingsOf } from './operation.js';

/** The spec includes the train's calendar, so the run is independent of the train. */
export function buildRunSpec(spec: ReleaseTrainSpec, cluster: ClusterSpec, isWaveApproved: boolean): RunSpec {
  const { name, windows, freezes } = spec;
  const { document, train } = kindOfTrain(spec);
  const settings = { ...runSettingsOf(spec), name, cluster: cluster.name, windows, freezes };
  const fields = { ...settings, ...train.document?.(settings, isWaveApproved) };
  return { cluster, [document]: fields } as unknown as RunSpec;
}

/** These are stored values, not messages: the hashes of pending and granted wave approvals include them. */
const irreversibleRisk = 'a point of no return';
const primaryRestartRisk = 'an in-place restart of the primary';

export const approvalTerms = ({
  nodes,
  steps,
  windows,
  pointOfNoReturn,
}: Plan): { from: string[]; risks: string[] } => ({
  from: [...new Set(nodes.filter((n) => n.from !== n.to).map((n) => n.from))].sort(),
  risks: [
    ...windows.map((w) => w.name).sort(),
    ...(steps.some(({ action }) => action.kind === 'restart-primary') ? [primaryRestartRisk] : []),
    ...(pointOfNoReturn === undefined ? [] : [irreversibleRisk]),
  ],
});
