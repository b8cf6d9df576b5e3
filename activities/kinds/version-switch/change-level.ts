import { whyUnreachable } from '../../../core/gates/checks.js';
import { whyLevelUnsupported } from '../../../core/gates/levels.js';
import {
  type CommandedSwitch,
  type DataSystem,
  type EffectContext,
  nodesOf,
  RollgateError,
  valueOf,
} from '../../../core/index.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import type { Activities } from '../../../core/run/all-activities.js';
import type { UnchangedChecks } from '../../not-after.js';
import { type ActivityDependencies, changing, requireVersionSwitch } from '../../effect.js';

/**
 * Does nothing if the level is already `to`. The run's gates later verify that every node has applied the
 * change.
 */
export async function changeLevel(
  system: DataSystem,
  { raise, lower }: CommandedSwitch,
  { cluster, to }: Parameters<Activities['changeLevel']>[0],
  ctx: EffectContext,
): Promise<void> {
  const view = await system.observe(cluster, ctx);
  const levels = view.groups.map((g) => g.featureLevel && valueOf(g.featureLevel.active));
  if (levels.every((level) => level === to)) return;
  const [from] = levels.filter((level) => level !== to);
  // The command depends on the current level. `SYSTEM_UNREACHABLE` makes Temporal observe the cluster again.
  if (from === undefined || levels.includes(undefined)) {
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `could not determine the current feature level of cluster ${cluster.name}`,
      'This attempt made no changes. Make sure that the worker can reach the cluster, then retry the step.',
    );
  }
  // A node may have been restarted with another version since the gates were evaluated.
  const problems = nodesOf(view).flatMap((n) => whyUnreachable(n) ?? whyLevelUnsupported(n, to) ?? []);
  if (problems.length > 0) {
    throw new RollgateError(
      'GATE_HELD',
      `not all nodes support feature level ${to}: ${problems.map((problem) => problem.observed).join('; ')}`,
      `The feature level was not changed. Install a version that supports feature level ${to} on every node, then retry the step.`,
    );
  }
  const change = compareVersions(to, from) > 0 ? raise : lower;
  if (change) {
    try {
      await change(cluster, to, ctx);
      return;
    } catch (error) {
      throwIfUncertain(error, ctx);
      throw error;
    }
  }
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${system.name} does not support lowering the feature level from ${from} to ${to}`,
    'The feature level was not changed.',
  );
}

/**
 * A rejection is retryable after the first attempt, because an earlier request can take effect minutes later.
 */
function throwIfUncertain(error: unknown, { spentMs = 0 }: EffectContext): void {
  // Temporal retries `SYSTEM_UNREACHABLE`, but not `SYSTEM_REFUSED`.
  if (spentMs === 0 || !(error instanceof RollgateError) || error.code !== 'SYSTEM_REFUSED') return;
  const message = `${error.message} (an earlier request to change the feature level may still take effect)`;
  throw new RollgateError('SYSTEM_UNREACHABLE', message, error.remedy, { cause: error });
}

const unchangedChecks: UnchangedChecks = {
  changeLevel: async ({ system }, { cluster, to }, ctx) =>
    (await system(cluster).observe(cluster, ctx)).groups.every(
      ({ featureLevel }) => ![undefined, to].includes(featureLevel && valueOf(featureLevel.active)),
    ),
};

export const createSwitchActivities = (deps: ActivityDependencies) =>
  changing(
    deps,
    {
      changeLevel: (input, ctx) => {
        const system = deps.system(input.cluster);
        return changeLevel(system, requireVersionSwitch('by-command', system), input, ctx);
      },
    },
    unchangedChecks,
  );
