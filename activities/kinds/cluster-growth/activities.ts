import { RollgateError } from '../../../core/errors.js';
import {
  type Checkpoint,
  checkpoints,
  hasReached,
  isPartiallyJoined,
} from '../../../core/kinds/cluster-growth/checkpoints.js';
import { firstRunIdOf } from '../../../core/pipeline/chapter.js';
import type { EffectContext } from '../../../core/ports/context.js';
import type { JoiningNode } from '../../../core/kinds/cluster-growth/activities.js';
import type { RunTarget } from '../../../core/run/activities.js';
import { nodeSpec } from '../../../core/spec.js';
import { valueOf } from '../../../core/view.js';
import { withOnly } from '../../../core/with-only.js';
import { type ActivityDependencies, changing, reading, requireFacet } from '../../effect.js';
import { readModes } from './plan.js';
import { verifyStartup } from '../../verify-startup.js';
import { requireNoBlockers } from '../../preflight.js';
import { enforceRisks } from '../../../core/plan/enforce-risks.js';

/**
 * Creates the activities that add or rebuild nodes. A joining node is cleared, filled with data, started,
 * admitted, and finally marked as proven. Checkpoints in the mode file next to its data directory let a retry
 * or a later run resume. `withdrawNode` reverts a join, and `kept` is where previous data was moved. See
 * R-FORM 5 in test/RULES.md.
 *
 *   checkpoint  mode       written by  state of the node
 *   clearing    preparing  retire      being stopped, and its data moved aside
 *   cleared     preparing  clearNode   stopped and empty
 *   filled      seeded     fillNode    has its initial data
 *   adding      seeded     enrollNode  running, and possibly a voter without data
 *   added       seeded     enrollNode  in the member list; `members-restarted` may follow
 *   caught-up   seeded     admitNode   replicating, and possibly already admitted
 *   admitted    cluster    admitNode   a full member
 *   untested    cluster    noteProven  not restarted by the end of the run
 *   proven      cluster    noteProven  passed the restarts that end the run
 *
 * Those before `admitted` count as partially joined. rollgate does not start a node in mode `preparing`. A withdrawal
 * returns to `clearing`, and ends with no file (`how: 'add'`) or at `cleared` (`how: 'rebuild'`).
 */
export const createGrowthActivities = (deps: ActivityDependencies) => ({
  ...reading(deps, {
    // Repeats the preflight checks before each node.
    rehearseGrowth: async ({ cluster, wanted, accept }, ctx) => {
      const modes = Object.entries(await readModes(deps, cluster, [...wanted.rebuild, ...wanted.add], ctx));
      const started = modes.flatMap(([id, mode]) => (isPartiallyJoined(valueOf(mode)) ? [id] : []));
      const facet = requireFacet(deps.system(cluster), 'growth');
      await requireNoBlockers(
        async () =>
          enforceRisks((await facet.inspect(cluster, { ...wanted, begun: started }, ctx)).obstacles, accept),
        ctx,
      );
    },
  }),

  ...changing(deps, {
    clearNode: async (input, ctx) => {
      const { record, advanceTo, retire, requireUnused } = await openJoiner(deps, input, ctx);
      // Ignore the checkpoint of a join that an earlier run completed.
      if (hasReached(record, 'cleared') && (isPartiallyJoined(record) || record?.runId === input.runId))
        return { kept: record?.kept };
      // A new node must already be empty. A rebuild or an interrupted `clearing` has data to move aside.
      const isNew = input.how === 'add' && !isPartiallyJoined(record);
      if (isNew) await requireUnused();
      const { kept } = isNew ? {} : await retire('replaced', { permanently: false });
      await advanceTo('cleared', kept);
      return { kept };
    },

    fillNode: async (input, ctx) => {
      const { facet, isPast, advanceTo } = await openJoiner(deps, input, ctx);
      if (isPast('cleared')) return;
      await facet.fill(input.cluster, input.joining, ctx);
      await advanceTo('filled');
    },

    startJoiner: async (input, ctx) => {
      const { facet, isPast } = await openJoiner(deps, input, ctx);
      // A node that caught up in an earlier attempt may already be a voter, and the workflow does not wait
      // for it again.
      const hasCaughtUp = isPast('filled');
      await facet.start(input.cluster, input.joining, ctx);
      await verifyStartup(deps, input.cluster, input.joining.node, ctx);
      return { hasCaughtUp };
    },

    enrollNode: async (input, ctx) => {
      const { facet, record, isPast, advanceTo } = await openJoiner(deps, input, ctx);
      const mayVote = isPast('filled');
      await facet.start(input.cluster, input.joining, ctx);
      if (!mayVote) await advanceTo('adding');
      if (!hasReached(record, 'added')) {
        await facet.enroll?.(input.cluster, input.joining, ctx);
        await advanceTo('added');
      }
      return { hasCaughtUp: hasReached(record, 'caught-up') };
    },

    restartMembers: async (input, ctx) => {
      const { facet, isPast, advanceTo } = await openJoiner(deps, input, ctx);
      if (isPast('added')) return;
      await facet.restartMembers?.(input.cluster, input.joining, 'added', ctx);
      await advanceTo('members-restarted');
    },

    admitNode: async (input, ctx) => {
      const { facet, record, isPast, advanceTo } = await openJoiner(deps, input, ctx);
      if (hasReached(record, 'admitted')) return;
      // The workflow calls this activity only after the node has caught up.
      if (!isPast('filled') || !hasReached(record, 'caught-up')) await advanceTo('caught-up');
      ctx.heartbeat({ kind: 'admit' });
      await facet.admit(input.cluster, input.joining, ctx);
      await advanceTo('admitted');
    },

    withdrawNode: async (input, ctx) => {
      const { facet, record, retire, advanceTo, removeModeFile } = await openJoiner(deps, input, ctx);
      const isAdded = input.how === 'add';
      // Only an unfinished join, or a node that this run added, is reverted.
      if (!isPartiallyJoined(record) && !(isAdded && record && firstRunIdOf(record) === firstRunIdOf(input)))
        return { isOut: isAdded };
      await facet.prepareRemoval?.(input.cluster, input.joining, ctx);
      const { kept } = await retire('withdrawn', { permanently: isAdded });
      // A previous member stays in mode `preparing`, because it has no data from which to start.
      await (isAdded ? removeModeFile() : advanceTo('cleared', record?.kept ?? kept));
      return { isOut: true, kept };
    },

    noteProven: async ({ cluster, nodes, untested = [] }, ctx) => {
      for (const node of withOnly(cluster, nodes).nodes) {
        const record = await deps.host(node).data.readMode(ctx);
        if (record?.checkpoint !== 'admitted') continue;
        const at = new Date().toISOString();
        const checkpoint = untested.includes(node.id) ? 'untested' : 'proven';
        await deps.host(node).data.writeMode({ ...record, checkpoint, at, resumeHint: '' }, ctx);
      }
    },
  }),
});

/**
 * Registers the fencing token on a joining node's host, and returns its mode record with operations to update
 * it.
 */
async function openJoiner(
  deps: ActivityDependencies,
  { cluster, runId, joining, stopMs, resumeHint }: RunTarget & JoiningNode,
  ctx: EffectContext,
) {
  const system = deps.system(cluster);
  const facet = requireFacet(system, 'growth');
  const node = nodeSpec(cluster, joining.node);
  const host = deps.host(node);
  await host.lock.claim(ctx);
  const record = await host.data.readMode(ctx);
  const advanceTo = (
    checkpoint: Checkpoint,
    kept = isPartiallyJoined(record) ? record?.kept : undefined,
  ): Promise<void> => {
    const at = new Date().toISOString();
    const mode = checkpoints[checkpoint];
    return host.data.writeMode({ mode, checkpoint, runId, at, resumeHint, kept }, ctx);
  };
  return {
    facet,
    record,
    advanceTo,
    removeModeFile: () => host.data.writeMode(undefined, ctx),

    /**
     * Returns whether the node is beyond `checkpoint`.
     * @throws `SYSTEM_REFUSED` if it has not reached the checkpoint.
     */
    isPast: (checkpoint: Checkpoint): boolean => {
      if (hasReached(record, checkpoint)) return record?.checkpoint !== checkpoint;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `the join progress recorded on ${node.id} is ${record ? `"${record.checkpoint}"` : 'missing'}, expected at least "${checkpoint}"`,
        'No changes were made. Retry the step to resume from the current state of the node.',
      );
    },

    // Stops the node, detaches it from the cluster, and moves its data to a name that includes `reason`.
    // `permanently` also reverts its admission.
    retire: async (reason: string, { permanently }: { readonly permanently: boolean }) => {
      await advanceTo('clearing');
      const suffix = `${reason}-${runId.slice(-12)}`;
      let result;
      try {
        result = await facet.retire(cluster, joining, { suffix, forGood: permanently, stopMs }, ctx);
      } catch (error) {
        // The node is the primary (`PRIMARY_MOVED`), or removing it would block writes (`GATE_HELD`). It was
        // not changed, so its mode file must allow it to start again.
        if (error instanceof RollgateError && ['PRIMARY_MOVED', 'GATE_HELD'].includes(error.code)) {
          // A crashed attempt may have overwritten the original record. An added node then needs a new
          // record, so that it can still be withdrawn.
          if (record?.checkpoint !== 'clearing') await host.data.writeMode(record, ctx);
          else await (permanently ? advanceTo('caught-up') : host.data.writeMode(undefined, ctx));
        }
        throw error;
      }
      // At these checkpoints, no member has restarted with the node in its member list.
      if (record?.checkpoint !== 'cleared' && record?.checkpoint !== 'filled')
        await facet.restartMembers?.(cluster, joining, 'removed', ctx);
      return result;
    },

    /** Checks again that the node is stopped and empty, because the plan may be hours old. */
    requireUnused: async (): Promise<void> => {
      const { kind } = await host.lifecycle.status(system.launch(cluster, node.id), ctx);
      const isEmpty = (await host.data.inspect(ctx))?.empty ?? true;
      if (isEmpty && kind === 'stopped') return;
      throw new RollgateError(
        'REHEARSAL_FAILED',
        `cannot add ${node.id}: a new node must be stopped and have an empty data directory (service state: ${kind}, data directory: ${isEmpty ? 'empty' : 'not empty'})`,
        'The node was not changed. Stop its service and move any existing data out of its data directory, then retry the step.',
      );
    },
  };
}
