import type { Obstacle } from '../../view.js';
import type { FollowUp } from '../consumers.js';
import type { EffectContext } from '../context.js';
import type { LaunchSpec } from './lifecycle.js';

/**
 * Controls a node that an orchestrator recreates from a template, such as a pod of a StatefulSet. Such a node
 * cannot stay stopped, and can restart with the template's version at any time. A run therefore selects the
 * version first. `lifecycle.stop` then replaces the node, and `lifecycle.start` waits for the replacement.
 */
export interface NodeTemplate {
  /** Returns the plan's notes and blockers for an upgrade to `version`, or for a restart. Read-only. */
  inspect(
    version: string | undefined,
    ctx: EffectContext,
  ): Promise<{ readonly notes: readonly string[]; readonly obstacles: readonly Obstacle[] }>;
  /**
   * Selects the version that this run's next `lifecycle.stop` applies, without affecting the running node.
   * @throws `TEMPLATE_CHANGED` or `IMAGE_CHECK_FAILED`.
   */
  select(
    target: { readonly version: string; readonly isRollback: boolean },
    launch: LaunchSpec,
    ctx: EffectContext,
  ): Promise<VersionSelection>;
  /** Returns why the template does not allow the selected version yet. Read-only. */
  whyOutdated(ctx: EffectContext): Promise<Obstacle | undefined>;
  /** Returns why the node was not created from the current template. Read-only. */
  whyDrifted(ctx: EffectContext): Promise<Obstacle | undefined>;
  /** Returns why the orchestrator would not stop or recreate the node now. Read-only. */
  whyIrreplaceable(ctx: EffectContext): Promise<Obstacle | undefined>;
}

/** How the nodes will get the selected version. */
export interface VersionSelection {
  /** A sentence for the run's status. */
  readonly description: string;
  /** Set if the run must wait for the owner of the template, and then select the version again. */
  readonly awaitsOwner?: true;
  /** Set if the nodes will differ from the template after the run. */
  readonly followUp?: FollowUp;
}
