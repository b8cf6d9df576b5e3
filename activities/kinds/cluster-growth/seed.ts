import { RollgateError } from '../../../core/errors.js';
import {
  type SeedCheckpoint,
  seedCheckpoints,
  seedOrder,
  seedProgressOf,
} from '../../../core/kinds/cluster-growth/seed.js';
import type { EffectContext } from '../../../core/ports/context.js';
import type { ModeRecord } from '../../../core/ports/node/data.js';
import type { AcceptedRisks } from '../../../core/run/activities.js';
import type { SeedTarget } from '../../../core/kinds/cluster-growth/activities.js';
import { nodeSpec } from '../../../core/spec.js';
import { type ActivityDependencies, changing, requireFacet } from '../../effect.js';
import { requireNoBlockers } from '../../preflight.js';
import { enforceRisks } from '../../../core/plan/enforce-risks.js';

/**
 * The seed's mode file records each checkpoint after the work that leads to it, so a retry or a later run
 * resumes there.
 */
export const createSeedActivities = (deps: ActivityDependencies) =>
  changing(deps, {
    advanceSeed: async (input, ctx) => {
      const seed = await openSeed(deps, input, ctx);
      const { record } = seed;
      const reached = seedOrder.findIndex((name) => name === record?.checkpoint);
      const wanted = seedOrder.indexOf(input.checkpoint);
      if (record?.mode === 'cluster' || reached >= wanted) return seedProgressOf(record);
      if (wanted !== reached + 1 || (record && reached < 0)) throw unexpectedProgress(input, record);
      try {
        return await seed.advanceTo(input.checkpoint);
      } catch (error) {
        // The copy is unusable, so a retry of the step must make a new one.
        if (error instanceof RollgateError && error.code === 'COPIES_DIFFER')
          await seed.save('preparing', 'mode-preparing-written');
        throw error;
      }
    },

    revertSeed: async (input, ctx) => {
      const { record, host, facet, advanceTo } = await openSeed(deps, input, ctx);
      if (record?.mode !== 'preparing') return seedProgressOf(record);
      if (!(record.checkpoint in seedCheckpoints)) throw unexpectedProgress(input, record);
      if (!(await facet.discard(input.cluster, input.seed, ctx))) return advanceTo('seeded-finalized');
      await host.data.writeMode(undefined, ctx);
      return seedProgressOf(undefined);
    },

    recordExpansion: async (input, ctx) => {
      const { record, save } = await openSeed(deps, input, ctx);
      if (record?.mode !== 'cluster') throw unexpectedProgress(input, record);
      return save('cluster', input.checkpoint ?? record.checkpoint, { expansion: input.expansion });
    },
  });

const unexpectedProgress = ({ seed }: SeedTarget, record: ModeRecord | undefined): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `the conversion of ${seed} cannot continue from the checkpoint in its mode file (${record?.checkpoint ?? 'none'})`,
    'No changes were made. Retry the step to resume from the current state of the node.',
  );

async function openSeed(
  deps: ActivityDependencies,
  { cluster, runId, seed, stopMs, resumeHint, accept = [] }: SeedTarget & AcceptedRisks,
  ctx: EffectContext,
) {
  const system = deps.system(cluster);
  const facet = requireFacet(system, 'seeding');
  const host = deps.host(nodeSpec(cluster, seed));
  const launch = system.launch(cluster, seed);
  await host.lock.claim(ctx);
  const record = await host.data.readMode(ctx);
  const save = async (mode: ModeRecord['mode'], checkpoint: string, fields?: Partial<ModeRecord>) => {
    const next = { ...record, ...fields, mode, checkpoint, runId, resumeHint, at: new Date().toISOString() };
    await host.data.writeMode(next, ctx);
    return seedProgressOf(next);
  };
  const stop = () => host.lifecycle.stop(launch, { timeoutMs: stopMs, pollMs: 100 }, ctx);

  const advanceTo = async (checkpoint: SeedCheckpoint) => {
    const done = (fields?: Partial<ModeRecord>) => save(seedCheckpoints[checkpoint], checkpoint, fields);
    switch (checkpoint) {
      case 'mode-preparing-written':
        await requireNoBlockers(
          async () => enforceRisks(await facet.inspect(cluster, seed, ctx), accept),
          ctx,
        );
        return done({ wasRunning: (await host.lifecycle.status(launch, ctx)).kind !== 'stopped' });
      case 'snapshot-saved':
        await stop();
        await facet.copy(cluster, seed, ctx);
        return done();
      case 'seed-restored':
        await facet.convert(cluster, seed, ctx, accept);
        return done();
      case 'seed-verified': {
        const content = await facet.verify(cluster, seed, ctx, accept);
        return { ...(await done()), content };
      }
      case 'seeded-finalized':
        // A reboot may have started the service. The swap fails if it has changed the data.
        await stop();
        return done({ kept: await facet.swap(cluster, seed, ctx) });
      case 'serving':
        return done();
    }
  };
  return { record, host, facet, save, advanceTo };
}
