import {
  type Cut,
  type EffectContext,
  type GateVerdict,
  type MigrationFacet,
  type Pair,
  type PairTarget,
  RollgateError,
  type TableHash,
  type Verdict,
} from '../core/index.js';
import { withoutAccepted } from '../core/kinds/major-upgrade/loss.js';
import { planMigration } from '../core/kinds/major-upgrade/plan.js';
import type { StandbyStart } from '../core/ports/standby-start.js';
import { withCalendars } from '../core/schedule/in-plans.js';
import { auditFence, watchFence } from './audit-fence.js';
import { awaitStall } from './await-stall.js';
import { type ActivityDependencies, changing, looking, needed, toFailure } from './effect.js';
import { seePair } from './plan-facts.js';
import { inRouting } from './routing-obstacles.js';
import { bothSides, fenceSide, takeClients } from './take-clients.js';

const facetOf = (deps: ActivityDependencies, { source }: Pair): MigrationFacet =>
  needed(deps.system(source), 'migration');

const standbyOf = (deps: ActivityDependencies, { source }: Pair): StandbyStart =>
  needed(deps.system(source), 'standbyStart');

/** For what a start from a standby does in another way. */
const startOf = (deps: ActivityDependencies, { pair, start }: PairTarget): MigrationFacet | StandbyStart =>
  start === 'standby' ? standbyOf(deps, pair) : facetOf(deps, pair);

const verdict = (
  name: GateVerdict['name'],
  judged: { verdict: Verdict; observed: string; required: string },
): GateVerdict => ({ name, ...judged, at: new Date().toISOString() });

/** Names may be long, and a message of Temporal has at most 2 MB. */
const mostTables = 1000;

/** What a migration is decided from (R-MIG); changes nothing. */
export const createMigrationReading = (deps: ActivityDependencies) =>
  looking(deps, {
    makeMigrationPlan: async ({ pair, migration }, ctx) =>
      withCalendars(
        planMigration({ ...(await seePair(deps, pair, ctx, migration.copy.from)), migration }),
        [migration, pair.source, pair.destination],
        Date.now(),
      ),

    listTables: async ({ pair, side, direction, from }, ctx) => {
      const tables = await facetOf(deps, pair).tables(pair, side, direction, ctx);
      const next = from + mostTables;
      return { tables: tables.slice(from, next), ...(next < tables.length && { next }) };
    },

    hashRanges: async ({ pair, cut, side, ranges }, ctx) => {
      const resumed = hashedBefore(ctx.resumed);
      const sums = new Map<string, TableHash>(resumed.sums.map((s) => [s.table, s]));
      let { done } = resumed;
      const facet = facetOf(deps, pair);
      for (const range of ranges.slice(done)) {
        const found = await facet.hashRange(pair, cut, side, range, {
          ...ctx,
          // The heartbeat of a range must not replace the details from which the next attempt goes on.
          heartbeat: () => ctx.heartbeat({ done, sums: [...sums.values()] }),
        });
        const before = sums.get(range.table);
        sums.set(range.table, {
          table: range.table,
          side,
          rows: (before?.rows ?? 0) + found.rows,
          sum: (BigInt(before?.sum ?? '0') + BigInt(found.sum)).toString(),
          void: before?.void === true || found.void === true,
        });
        done++;
        ctx.heartbeat({ done, sums: [...sums.values()] });
      }
      return [...sums.values()];
    },

    locateMismatches: ({ pair, cut, table, ...options }, ctx) =>
      facetOf(deps, pair).locate(pair, cut, table, options, ctx),

    compareDefinitions: async ({ pair }, ctx) => {
      const differences = await facetOf(deps, pair).compareDefinitions(pair, ctx);
      const more = differences.length > 10 ? `; and ${differences.length - 10} more` : '';
      return verdict('definitions-equal', {
        verdict: differences.length === 0 ? 'pass' : 'hold',
        observed:
          differences.length === 0
            ? 'the schemas are identical'
            : `${differences.slice(0, 10).join('; ')}${more}`,
        required: 'the source and target clusters have identical schemas',
      });
    },

    findObstacles: async (input, ctx) => {
      const { pair, direction, start, migration } = input;
      // The plan could not try the routers on a destination that was not there.
      const routed = start === 'standby' && direction === 'forward' ? bothSides(deps, pair) : undefined;
      const found = await startOf(deps, input).obstacles(pair, direction, ctx);
      return withoutAccepted(
        [...found, ...(routed ? await inRouting(deps, routed, ctx, true) : [])],
        migration,
      );
    },

    awaitStall: ({ pair, direction, forMs }, ctx) =>
      awaitStall(() => facetOf(deps, pair).stream(pair, direction, ctx), forMs, ctx.signal),

    auditFence: (input, ctx) => auditFence(deps, facetOf(deps, input.pair), input, ctx),
    watchFence: (input, ctx) => watchFence(deps, facetOf(deps, input.pair), input, ctx),

    synchronousRequest: ({ pair, direction }, ctx) =>
      facetOf(deps, pair).synchronousRequest(pair, direction, ctx),

    observeBackups: ({ pair }, ctx) => standbyOf(deps, pair).copied(pair, ctx),

    observeSides: ({ pair }, ctx) => facetOf(deps, pair).open(pair, ctx),
  });

/** The steps of a migration: each observes first, acts only if needed and verifies after. */
export const createMigrationChanging = (deps: ActivityDependencies) => {
  const facet = (pair: Pair): MigrationFacet => facetOf(deps, pair);
  return {
    ...changing(deps, {
      prepareMigration: (input, ctx) => startOf(deps, input).prepare(input.pair, ctx),
      exportSource: ({ pair }, ctx) => facet(pair).exportAt(pair, ctx),
      createSchema: ({ pair }, ctx) => facet(pair).createSchema(pair, ctx),
      finishSchema: ({ pair }, ctx) => facet(pair).finishSchema(pair, ctx),
      startStream: ({ pair, direction, synchronous }, ctx) =>
        facet(pair).startStream(pair, direction, { synchronous }, ctx),
      stopStream: ({ pair, direction }, ctx) => facet(pair).stopStream(pair, direction, ctx),
      makeCut: ({ pair, ...options }, ctx) => withinItsTime(deps, facet(pair), pair, options, ctx),
      releaseCut: (input, ctx) => facet(input.pair).releaseCut(input.pair, input, ctx),
      fenceSide: (input, ctx) => fenceSide(deps, facet(input.pair), input, ctx),
      unfenceSide: async ({ pair, direction }, ctx) => {
        const node = await facet(pair).unfence(pair, direction, ctx);
        // Clients were held for the side that was to open.
        return { node, ...(await takeClients(deps, pair, node, ctx)) };
      },
      openSide: async ({ pair, direction, fence, validation }, ctx) => {
        const opening = await facet(pair).cutOver(pair, direction, fence, validation, ctx);
        return { ...opening, ...(await takeClients(deps, pair, opening.node, ctx)) };
      },
      openSurvivor: async ({ pair }, ctx) => {
        const survival = await facet(pair).openSurvivor(pair, ctx);
        return { ...survival, ...(await takeClients(deps, pair, survival.node, ctx)) };
      },
      acceptMigration: async (input, ctx) => {
        const { pair, without, compared } = input;
        await startOf(deps, input).accept(pair, { without, compared }, ctx);
        return without ? undefined : facet(pair).followUps?.(pair, ctx);
      },
      discardMigration: async (input, ctx) => {
        const deadline = performance.now() + input.patienceMs - (ctx.spentMs ?? 0);
        try {
          await startOf(deps, input).discard(input.pair, ctx);
        } catch (error) {
          const silent = error instanceof RollgateError && error.code === 'SYSTEM_UNREACHABLE';
          const final = silent && performance.now() >= deadline;
          throw final ? toFailure(error, deps.secrets, { final }) : error;
        }
      },

      followSource: ({ pair, maxRate }, ctx) => standbyOf(deps, pair).follow(pair, { maxRate }, ctx),
      promoteStandby: ({ pair, node }, ctx) => standbyOf(deps, pair).promote(pair, node, ctx),
      upgradeStandby: ({ pair, node, jobs }, ctx) => standbyOf(deps, pair).upgrade(pair, node, { jobs }, ctx),
      startDestination: ({ pair, node }, ctx) => standbyOf(deps, pair).start(pair, node, ctx),
      checkIndexes: ({ pair, of }, ctx) => standbyOf(deps, pair).checkIndexes(pair, of, ctx),
      gatherStatistics: ({ pair }, ctx) => standbyOf(deps, pair).gatherStatistics(pair, ctx),
      addReplicas: ({ pair, maxRate }, ctx) => standbyOf(deps, pair).addReplicas(pair, { maxRate }, ctx),
    }),
    // Several calls copy ranges at the same time. A late one finds its range done, in the same transaction.
    ...looking(deps, {
      copyRanges: async ({ pair, cut, ranges }, ctx) => {
        const total = { rows: 0, bytes: 0 };
        for (const range of ranges) {
          const { rows, bytes } = await facet(pair).copyRange(pair, cut, range, ctx);
          total.rows += rows;
          total.bytes += bytes;
          ctx.heartbeat(total);
        }
        return total;
      },
    }),
  };
};

/** All attempts at a cut share one time limit: when it is over, a refusal is final. */
async function withinItsTime(
  deps: ActivityDependencies,
  facet: MigrationFacet,
  pair: Pair,
  options: Parameters<MigrationFacet['cut']>[1],
  ctx: EffectContext,
): Promise<Cut> {
  const deadline = performance.now() + options.timeoutMs - (ctx.spentMs ?? 0);
  try {
    return await facet.cut(pair, { ...options, timeoutMs: Math.max(0, deadline - performance.now()) }, ctx);
  } catch (error) {
    const final =
      error instanceof RollgateError && error.code === 'CUT_REFUSED' && performance.now() >= deadline;
    throw final ? toFailure(error, deps.secrets, { final }) : error;
  }
}

interface Hashed {
  readonly done: number;
  readonly sums: readonly TableHash[];
}

/** The last heartbeat of an attempt that died; anything else means that nothing was done. */
function hashedBefore(told: unknown): Hashed {
  if (typeof told !== 'object' || told === null || !('done' in told) || !('sums' in told)) {
    return { done: 0, sums: [] };
  }
  return told as Hashed;
}
