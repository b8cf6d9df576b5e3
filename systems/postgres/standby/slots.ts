import type { ClusterSpec, EffectContext, NodeId, Pair } from '../../../core/index.js';
import type { Machine } from '../clone/machine.js';
import { reserveSlot } from '../clone/slot.js';
import { roomForWal } from '../major/obstacles/server.js';
import { boundKeptWal } from '../major/stream/kept-wal.js';
import { dropSlot } from '../major/stream/publication.js';
import { type Server, serverOf } from '../server/primary.js';
import { isManaged } from '../server/sessions.js';
import { ifUnreachable } from '../server/unreachable.js';
import type { StandbyDependencies } from './site.js';

/** The physical slot on the source of a node of the destination, and the application_name of its standby. */
export const slotFor = (destination: ClusterSpec, node: NodeId): string =>
  `rollgate_${standbyName(destination, node)}`;

const standbyName = ({ nodes }: ClusterSpec, node: NodeId) =>
  `standby_${nodes.findIndex((n) => n.id === node) + 1}` as const;

/** The source drops the slot by itself before its disk is full. Idempotent. */
export async function keepLog(
  deps: StandbyDependencies,
  { destination }: Pair,
  primary: Server,
  { id, ctx }: Machine,
): Promise<void> {
  const slot = slotFor(destination, id);
  await reserveSlot(primary, slot, () => dropSlots(deps, primary.cluster, [slot], ctx));
  const most = await roomForWal(deps.host)(primary, ctx);
  await boundKeptWal(primary, standbyName(destination, id), most);
}

export const slotsFor = (destination: ClusterSpec): string[] =>
  destination.nodes.map(({ id }) => slotFor(destination, id));

/** On each node of the source that answers: one that was its primary before a failover has them still. Idempotent. */
export async function dropSlots(
  { sessions }: StandbyDependencies,
  source: ClusterSpec,
  names: readonly string[],
  ctx: EffectContext,
): Promise<void> {
  for (const { id } of source.nodes) {
    await serverOf(sessions, source, id)
      .on(async (client) => {
        for (const name of names) await dropSlot(client, name, ctx);
      })
      .catch(ifUnreachable(undefined));
  }
}

/** The source keeps nothing for a standby of ours any more. Idempotent. */
export async function endStandbySlots(
  deps: StandbyDependencies,
  { source, destination }: Pair,
  ctx: EffectContext,
): Promise<void> {
  await dropSlots(deps, source, slotsFor(destination), ctx);
  if (isManaged(source)) await deps.manager.spare(source, 'physical', slotsFor(destination), false);
}
