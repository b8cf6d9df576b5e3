import type { RunSettings } from '../spec.js';
import { type ClusterView, nodesOf, type Obstacle, valueOf } from '../view.js';
import { comparesCopies } from './capabilities.js';
import { type PlanFacts, type PlanInput, routersOf } from './input.js';
import { installedRefusal } from './node-refusals.js';
import type { PlanNode, PlanStep, Refusal } from './plan.js';
import { membershipRefusals } from './preconditions.js';
import { probeRefusals, unknownStepRefusals } from './refusals.js';

/* Cluster growth and storage changes change no version, but reuse the checks of an upgrade. */

export function versionOfPrimary(view: ClusterView): string {
  const primary = nodesOf(view).find((n) => valueOf(n.role) === 'primary');
  return (primary && valueOf(primary.version)) ?? '';
}

/**
 * Builds a planner input whose target is the version that the primary already runs.
 * @param blockers The blockers from the preflight checks of the change itself.
 * @param applies Returns whether an observed blocker will still apply when the nodes are restarted.
 */
export function sameVersionInput(
  facts: PlanFacts,
  settings: RunSettings,
  blockers: readonly Obstacle[],
  applies: (obstacle: Obstacle) => boolean,
): PlanInput {
  const { view, capabilities, rehearsed = [] } = facts;
  return {
    ...facts,
    view: { ...view, obstacles: [...[...view.obstacles, ...rehearsed].filter(applies), ...blockers] },
    // `switch` configures a change of the cluster-wide feature level, which these runs never make.
    change: { ...settings, to: versionOfPrimary(view), switch: { approval: false, burnIn: 0 } },
    // No data is overwritten, so no backup is needed. Data is copied, so it is also compared at the end.
    capabilities: { ...capabilities, backup: false, compare: comparesCopies(capabilities) },
  };
}

/** Returns the failed checks for the final restarts, the write probe and the approvals. */
export function verificationRefusals(
  input: PlanInput,
  nodes: readonly PlanNode[],
  steps: readonly PlanStep[],
  movesPrimary = true,
): Refusal[] {
  const { change, capabilities, view } = input;
  const running = nodes.filter((n) => nodesOf(view).some((s) => s.id === n.id && s.version.kind === 'known'));
  const versions = [...new Set(running.map((n) => n.from))];
  const mixed: Refusal = {
    code: 'VERSIONS_MIXED',
    message: `the nodes run different versions (${versions.join(', ')}), so switching over and back is not safe`,
    remedy: 'Upgrade all nodes to the same version first: `rollgate upgrade FILE --to VERSION`',
  };
  const noSwitchover: Refusal = {
    code: 'SWITCHOVER_UNSUPPORTED',
    message: `the primary must be restarted, but switchover is not supported for ${view.system}`,
    remedy: 'Implement switchover in the adapter.',
  };
  // Allow approvals of completed node steps, so that the document can be run again.
  const nodeSteps = nodes.flatMap(({ id }) =>
    ['add', 'rebuild', 'change'].map((action) => `${action}/${id}`),
  );
  return [
    ...membershipRefusals(input),
    ...(movesPrimary && versions.length > 1 ? [mixed] : []),
    ...(movesPrimary && capabilities.switchover === undefined ? [noSwitchover] : []),
    ...running.flatMap((n) => installedRefusal(input, n)),
    ...probeRefusals(change.probe.enabled, view.system, capabilities),
    ...unknownStepRefusals(
      change.approvals.before.filter((name) => !nodeSteps.includes(name)),
      new Set(['start', ...(movesPrimary ? ['switchover'] : []), ...steps.map((s) => s.id)]),
    ),
  ];
}

/**
 * Warns about clients that connect directly to the primary. The write probe fails over automatically, so it
 * does not measure their downtime. No warning is needed with a proxy, or in a consensus service, whose clients
 * must already follow the leader.
 */
export const clientNotes = ({ cluster, view, capabilities }: PlanInput): string[] =>
  routersOf(cluster).length > 0 ||
  capabilities.switchover === 'transfer' ||
  capabilities.switchover === 'election'
    ? []
    : view.groups.flatMap(({ primaries }) =>
        primaries.map(
          (id) =>
            `${id} temporarily becomes a replica. Clients that connect only to ${id} cannot write during that time, and the report does not include their downtime. To control the timing, use \`--approve-before switchover\``,
        ),
      );
