import { type Limits, nodeUpgradeGates, recoveredGates, type StepGates } from '../../gates/step-gates.js';
import type { GroupId, NodeId } from '../../view.js';

export function primaryRestartGates(
  step: {
    node: NodeId;
    group: GroupId;
    to: string;
    replicas: readonly NodeId[];
    versions: readonly string[];
  },
  limits: Limits & { readonly soak: number },
) {
  const { before, started, canary, soak } = nodeUpgradeGates(
    { ...step, level: undefined, since: '' },
    limits,
  );
  const recovered = recoveredGates({ ...step, primary: step.node }, limits);
  return { before, started: [...started, ...recovered], canary, soak } satisfies StepGates;
}
