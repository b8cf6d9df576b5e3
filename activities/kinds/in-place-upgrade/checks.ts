import { isAcknowledged } from '../../../core/risks.js';
import { RollgateError } from '../../../core/errors.js';
import type { EffectContext } from '../../../core/ports/context.js';
import type { InPlaceTarget } from '../../../core/kinds/in-place-upgrade/activities.js';
import type { InPlaceRunSpec } from '../../../core/kinds/in-place-upgrade/types.js';
import type { Obstacle } from '../../../core/view.js';
import type { ActivityDependencies } from '../../effect.js';
import { gatherFacts } from '../../plan-facts.js';
import { requireNoBlockers } from '../../preflight.js';
import { systemForPlan } from '../../required-ports.js';
import { checkRouting } from '../../routing-obstacles.js';
import { facetOf, requestOf } from './job.js';
import { backupToolOf, inPlaceHandover, inspectBackups, inspectHandover } from '../../backup-tool.js';
import type { InPlacePlanInput } from '../../../core/kinds/in-place-upgrade/plan.js';

const checkPause = (deps: ActivityDependencies, { cluster, inPlace }: InPlaceRunSpec, ctx: EffectContext) =>
  checkRouting(deps, cluster, ctx, false, inPlace.cutover.maxWritePause);

async function inspect(deps: ActivityDependencies, input: InPlaceRunSpec, ctx: EffectContext) {
  const view = await facetOf(deps, input).inspect(requestOf(input), ctx);
  if (!view.layout || view.unfinished) return view;
  const { obstacles, notes } = await inspectHandover(
    deps,
    inPlaceHandover(deps, input),
    input.inPlace.to,
    ctx,
  );
  return { ...view, obstacles: [...view.obstacles, ...obstacles], notes: [...view.notes, ...notes] };
}

export async function inspectInPlace(
  deps: ActivityDependencies,
  input: InPlaceRunSpec,
  ctx: EffectContext,
): Promise<InPlacePlanInput> {
  const { cluster, inPlace } = input;
  const system = systemForPlan(deps, cluster);
  const request = requestOf(input);
  // The observed blockers are those of a rolling upgrade. `inspect` reports the ones that also apply here.
  const view = { ...(await system.observe(cluster, ctx)), obstacles: [] };
  const [facts, inspection, obstacles] = await Promise.all([
    gatherFacts(deps, cluster, view, /* versions to install */ undefined, ctx),
    system.inPlace && inspect(deps, input, ctx),
    checkPause(deps, input, ctx),
  ]);
  return {
    facts,
    inPlace,
    inspection,
    upgraded: inspection?.layout && system.inPlace?.upgraded(request),
    hasBackupTool: backupToolOf(deps, cluster) !== undefined,
    pause: { isSupported: deps.router(cluster).hold !== undefined, obstacles },
  };
}

/** Throws if a blocker or an unacknowledged risk has appeared since the plan, or if the primary has changed. */
export function checkInPlace(
  deps: ActivityDependencies,
  input: InPlaceTarget,
  ctx: EffectContext,
): Promise<void> {
  const findBlockers = async (): Promise<Obstacle[]> => {
    const [{ layout, obstacles }, backups, routing] = await Promise.all([
      inspect(deps, input, ctx),
      inspectBackups(deps, input.cluster, ctx),
      checkPause(deps, input, ctx),
    ]);
    if (layout && layout.primary !== input.layout.primary)
      throw new RollgateError(
        'PRIMARY_MOVED',
        `the primary is ${layout.primary}, but the upgrade was planned for ${input.layout.primary}`,
        'Start the upgrade again.',
      );
    return [...obstacles, ...backups.obstacles, ...routing].flatMap(({ acceptAs, ...blocker }) =>
      isAcknowledged(acceptAs, input.inPlace.accept) ? [] : blocker,
    );
  };
  return requireNoBlockers(findBlockers, ctx);
}
