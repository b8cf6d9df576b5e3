import type { ClusterSpec, EffectContext, FencedSwitchover, NodeId } from '../../../../core/index.js';
import { serverOf } from '../../server/primary.js';
import { limitSlots } from '../../server/slot-limit.js';
import { registerTopology } from '../repmgr/metadata.js';
import { pauseRequests } from '../repmgr/pause.js';
import { awaitCopies, ensureSlot, primarySlotName, slotOf, slotsOfOthers, tidy } from '../carry-slots.js';
import { rehearse } from '../preflight/rehearse.js';

import { bypassVirtualIp, restoreVirtualIp } from '../virtual-ip.js';
import type { SwitchoverDependencies } from './control-file.js';
import { fence } from './fence.js';
import { look } from './node-state.js';
import { promote } from './promote.js';
import { rejoin } from './rejoin.js';
import { abandon, restrain, resume, revive } from './resume.js';

/**
 * The switchover of PostgreSQL. The fence is a clean (fast) shutdown: the server ends all sessions, ships its whole
 * log with a shutdown checkpoint as the last record to the replicas, and exits
 * (https://www.postgresql.org/docs/17/server-shutdown.html). Its control file then says where the log ends, and a
 * standby.signal in its data directory makes whoever starts it get a standby and no second primary.
 */
export const createSwitchover = (deps: SwitchoverDependencies): FencedSwitchover => ({
  kind: 'fence',
  look: look(deps),
  rehearse: (...input) => rehearse(deps, ...input),
  prepare: (...input) => prepare(deps, ...input),
  callsBeforeStop: true,
  fence: fence(deps),
  promote: promote(deps),
  abandon: abandon(deps),
  revive: revive(deps),
  resume: resume(deps),
  restrain: restrain(deps),
  rejoin: rejoin(deps),
  tidy: (cluster, node, _ctx, staying) => tidy(deps.sessions, cluster, node, staying),
  overrides: (cluster, primary) => pauseRequests(deps.sessions, cluster, primary),
  async reconcile(cluster, primary, ctx) {
    const registered = await registerTopology(deps.sessions, cluster, primary);
    const { done, failure } = await restoreVirtualIp(deps.sessions, cluster, primary, ctx);
    const warnings = failure === undefined ? [] : [{ node: primary, text: `is the primary, but ${failure}` }];
    return [...registered, ...done, ...warnings];
  },
});

/** A checkpoint of a busy server takes as long as it has to write. */
const patient = { statementTimeoutMs: 300_000 };

/**
 * Flush what the shutdown would have to, and make the slots that replicas will use on each candidate. A replica that
 * changes its upstream gets the segment in which it stands once more, from its beginning, for each timeline: a new
 * segment is a short one.
 */
async function prepare(
  { sessions, host }: SwitchoverDependencies,
  cluster: ClusterSpec,
  from: string,
  candidates: readonly string[],
  ctx: EffectContext,
  staying: readonly NodeId[] = [],
): Promise<void> {
  await Promise.all(candidates.map((candidate) => awaitCopies(sessions, cluster, { from, candidate }, ctx)));
  await bypassVirtualIp(sessions, cluster, from, ctx);
  const ofOthers = await slotsOfOthers(sessions, cluster, from);
  const { group } = cluster.nodes.find((n) => n.id === from) ?? {};
  const members = cluster.nodes.filter((n) => n.group === group && !staying.includes(n.id)).map((n) => n.id);
  const named = await Promise.all(
    members.map(async (id) => ({ id, slot: await sessions.on(cluster, id, primarySlotName) })),
  );
  const replicasUseSlots = named.some(({ id, slot }) => id !== from && slot !== undefined);
  // The old primary becomes a replica, with the slot that startAsReplica will give it.
  const wanted = named.map(({ id, slot }) => ({
    id,
    slot: slot ?? (id === from && replicasUseSlots ? slotOf(id) : undefined),
  }));
  // These slots have no reader until the promotion. `tidy` removes the limit.
  if (replicasUseSlots)
    await Promise.all(candidates.map((id) => limitSlots(host, serverOf(sessions, cluster, id), ctx)));
  await Promise.all(
    candidates.map((candidate) =>
      sessions.on(
        cluster,
        candidate,
        async (client) => {
          for (const { id, slot } of wanted)
            if (id !== candidate && slot !== undefined) await ensureSlot(client, slot);
          for (const slot of ofOthers) await ensureSlot(client, slot, false);
          await client.query('CHECKPOINT');
        },
        patient,
      ),
    ),
  );
  await sessions.on(
    cluster,
    from,
    async (client) => {
      await client.query('CHECKPOINT');
      await client.query('SELECT pg_switch_wal()');
    },
    patient,
  );
}
