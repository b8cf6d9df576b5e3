import type { EffectContext, Activities, WatchedWriters } from '../core/index.js';
import type { UnwritableGroup } from '../core/ports/probe.js';
import type { Stall } from '../core/run/state.js';
import { type ActivityDependencies, effect, reading, pollInActivity } from './effect.js';

type WatchInput = Parameters<Activities['watchProbe']>[0];

const pollMs = 500;
/** The watch lasts as long as the run, and Temporal Cloud bills each heartbeat. */
const heartbeatMs = 2000;

export const createProbeStallActivities = (
  deps: ActivityDependencies,
): Pick<Activities, 'watchProbe' | 'tryWrites'> => ({
  watchProbe: (input) => effect(input, deps.secrets, (ctx) => watchProbe(deps, input, ctx), heartbeatMs),
  ...reading(deps, {
    // Tests once whether every group accepts writes. This is used only while the probe is not running.
    tryWrites: async ({ cluster, timeoutMs }, ctx) => {
      const stall = describeStall((await deps.probe.tryWrites?.(cluster, timeoutMs, ctx)) ?? []);
      return { stall: stall && { ...stall, what: deps.secrets.redact(stall.what) } };
    },
  }),
});

/**
 * This fails on any host but the probe's, and Temporal retries it until a worker on that host takes it. The
 * result is `pass` if writes have resumed, or `unwatched` if the probe is not running.
 */
async function watchProbe(
  { probe }: ActivityDependencies,
  { runId, place, forMs, known }: WatchInput,
  { signal }: EffectContext,
): Promise<WatchedWriters> {
  const groups = await pollInActivity(
    () => probe.stalled?.(runId, place, forMs),
    (stalled) => describeStall(stalled ?? [])?.what !== known?.what,
    { pollMs },
    { signal },
  );
  const stall = describeStall(groups ?? []);
  return stall ? { kind: 'stalled', stall } : { kind: groups ? 'pass' : 'unwatched' };
}

function describeStall(groups: readonly UnwritableGroup[]): Stall | undefined {
  const [since] = groups.map((group) => group.since).sort();
  if (since === undefined) return undefined;
  const shards = groups.flatMap(({ group }) => group ?? []);
  const where = shards.length === 0 ? '' : ` in shard ${shards.join(', ')}`;
  const reason = groups[0]?.reason ?? "the probe's writes are not being acknowledged";
  return { since, what: `the cluster is not accepting writes${where}: ${reason}`, causes: [] };
}
