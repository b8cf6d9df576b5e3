import { answers } from '../core/gates/facts.js';
import { understands } from '../core/gates/levels.js';
import type { ChangingActivities, CommandedSwitch, DataSystem, EffectContext } from '../core/index.js';
import { nodesOf, RollgateError, valueOf } from '../core/index.js';
import { compareVersions } from '../core/plan/version-path.js';

/**
 * Commit the entry by which all nodes go to a feature level, up or down, unless they are there already.
 * Whether every node is on it afterwards is asked by the gates of the run.
 */
export async function changeLevel(
  system: DataSystem,
  { raise, lower }: CommandedSwitch,
  { cluster, to }: Parameters<ChangingActivities['changeLevel']>[0],
  ctx: EffectContext,
): Promise<void> {
  const view = await system.observe(cluster, ctx);
  const levels = view.groups.map((g) => g.featureLevel && valueOf(g.featureLevel.active));
  if (levels.every((level) => level === to)) return;
  const [from] = levels.filter((level) => level !== to);
  if (from === undefined || levels.includes(undefined)) {
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `on which feature level ${cluster.name} is cannot be learned now`,
      'Nothing was changed by this attempt. Make the cluster reachable from the worker, then retry.',
    );
  }
  // Another node may have been started since the gates were asked.
  const unfit = nodesOf(view).flatMap((n) => answers(n) ?? understands(n, to) ?? []);
  if (unfit.length > 0) {
    throw new RollgateError(
      'GATE_HELD',
      `feature level ${to} is not understood by every node: ${unfit.map((u) => u.observed).join('; ')}`,
      `Nothing was changed. Let every node run a release that understands ${to}, then retry.`,
    );
  }
  const change = compareVersions(to, from) > 0 ? raise : lower;
  if (change) {
    try {
      await change(cluster, to, ctx);
      return;
    } catch (error) {
      requireSure(error, ctx);
      throw error;
    }
  }
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${system.name} has no way down from feature level ${from} to ${to}`,
    'Nothing was changed.',
  );
}

/**
 * A refusal is final only in a first attempt: what an earlier one asked for may still come, for minutes.
 * @throws SYSTEM_UNREACHABLE
 */
function requireSure(error: unknown, { spentMs = 0 }: EffectContext): void {
  if (spentMs === 0 || !(error instanceof RollgateError) || error.code !== 'SYSTEM_REFUSED') return;
  const message = `${error.message}; what was asked for before may still come`;
  throw new RollgateError('SYSTEM_UNREACHABLE', message, error.remedy, { cause: error });
}
