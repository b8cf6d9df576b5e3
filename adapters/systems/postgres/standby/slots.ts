import type { ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, NodeId, Pair } from '../../../../core/index.js';
import type { HostContext } from '../clone/host-context.js';
import { reserveSlot } from '../clone/slot.js';
import { createWalLimit } from '../major/obstacles/server.js';
import { limitRetainedWal } from '../major/stream/wal-retention.js';
import { dropSlot } from '../major/stream/publication.js';
import { ifReachable, type Server, serverOf } from '../server/primary.js';
import { isManaged } from '../server/sessions.js';
import type { StandbyDependencies } from './target-node.js';

/** Returns a target node's slot name, which is also its standby's `application_name`. */
export const slotFor = (destination: ClusterSpec, node: NodeId): string =>
  `rollgate_${standbyName(destination, node)}`;

const standbyName = ({ nodes }: ClusterSpec, node: NodeId) =>
  `standby_${nodes.findIndex((n) => n.id === node) + 1}` as const;

/** Ensures that the slot exists, with a watchdog on the source that drops it before the disk fills up. */
export async function reserveStandbySlot(
  deps: StandbyDependencies,
  { destination }: Pair,
  primary: Server,
  { id, ctx }: HostContext,
): Promise<void> {
  const slot = slotFor(destination, id);
  await reserveSlot(primary, slot, () => dropSlots(deps, primary.cluster, [slot], ctx));
  const limit = await createWalLimit(deps.host)(primary, ctx);
  await limitRetainedWal(primary, standbyName(destination, id), limit);
}

export const slotsFor = (destination: ClusterSpec): string[] =>
  destination.nodes.map(({ id }) => slotFor(destination, id));

/**
 * Drops the slots on every reachable source node, because a previous primary still has them after a failover.
 * This is idempotent.
 */
export async function dropSlots(
  { sessions }: StandbyDependencies,
  source: ClusterSpec,
  names: readonly string[],
  ctx: EffectContext,
): Promise<void> {
  const dropAll = async (client: ClientBase): Promise<void> => {
    for (const name of names) await dropSlot(client, name, ctx);
  };
  for (const { id } of source.nodes) await ifReachable(serverOf(sessions, source, id).withClient(dropAll));
}

/** Idempotent. */
export async function removeStandbySlots(
  deps: StandbyDependencies,
  { source, destination }: Pair,
  ctx: EffectContext,
): Promise<void> {
  await dropSlots(deps, source, slotsFor(destination), ctx);
  if (isManaged(source)) await deps.manager.ignoreSlots(source, 'physical', slotsFor(destination), false);
}
