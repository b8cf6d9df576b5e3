import { messageOf, type NodeId, nodeSpec, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { settingsOf } from '../client.js';
import type { EtcdOperation } from '../context.js';
import { launch, peerUrl } from '../launch.js';
import { hex } from '../member-list.js';
import { memberOf, readLeaderView } from '../membership/change.js';
import { addLearner } from '../membership/membership.js';
import { removeFromList } from '../membership/remove-member.js';
import { initialCluster, readJoinRecord, notAMember, writeJoinRecord } from '../membership/start-member.js';
import { readStatus } from '../status.js';
import { initialSyncOn, stallSeconds } from './first-start.js';
import { memberNameOf, readUnitConfig } from './unit-settings.js';

/*
 * Adds or removes an etcd member that a systemd unit starts, for `rollgate grow`. The initial sync runs
 * outside the unit, whose `initial-cluster*` settings may not describe the current cluster. A retry derives
 * its step from the member list and the join record, a file with the ID of the member that was synced:
 *
 *   listed as   join record     sync              `joinCluster`
 *   (absent)    any             any               blocks the unit, adds a learner and starts a sync
 *   learner     none or other   stalled, stopped  removes the learner, then does the same
 *   learner     none or other   syncing           waits, writes the record and moves the data into place
 *   learner     this ID         any               finishes the move
 *   voter       any             any               does nothing
 *
 * The caller then calls `unblockUnit`, starts the unit and promotes the learner.
 */

/**
 * The name of the file that blocks the unit, which could otherwise bootstrap a separate cluster in an empty
 * directory, for example after a reboot. etcd never starts if its data directory contains a regular file with
 * this name (`identifyDataDirOrDie` in https://github.com/etcd-io/etcd/blob/main/server/etcdmain/etcd.go).
 */
export const startBlocker = 'proxy';
const blockerText =
  'rollgate is adding or rebuilding this member. This file prevents etcd from starting until the initial sync is complete.\n';

const stopLimits = { timeoutMs: 60_000, pollMs: 100 };

/** An operation on a node that a systemd unit starts. rollgate does not change the unit's settings. */
interface UnitNode extends EtcdOperation {
  readonly node: NodeId;
}

function openNode({ host, cluster, node, ctx }: UnitNode) {
  const spec = nodeSpec(cluster, node);
  return { ctx, host: host(spec), sync: initialSyncOn(host(spec), ctx) };
}

const readMember = async (unit: UnitNode) => memberOf(await readLeaderView(unit), unit.node);

async function blockUnit(unit: UnitNode): Promise<void> {
  const { host, ctx } = openNode(unit);
  await host.data.create(ctx);
  await host.files.write(startBlocker, blockerText, ctx);
}

/**
 * Blocking the unit comes first, because if the member has lost its data, only its entry in the member list
 * keeps the unit from bootstrapping a cluster.
 */
export async function leaveCluster(unit: UnitNode): Promise<void> {
  const { host, sync, ctx } = openNode(unit);
  await blockUnit(unit);
  try {
    await removeFromList(unit, unit.node);
  } catch (error) {
    // If the node remains a voter, it must be able to restart.
    if ((await readMember(unit))?.role === 'voter') await host.files.remove(startBlocker, ctx);
    throw error;
  }
  await sync.discardAll();
}

/**
 * Makes the node a learner with a complete copy of the data, and leaves it stopped and blocked.
 *
 * A node that is already a voter has finished joining and is left unchanged.
 * @throws HOST_START_FAILED
 */
export async function joinCluster(unit: UnitNode): Promise<void> {
  const { host, sync, ctx } = openNode(unit);
  const member = await readMember(unit);
  if (member?.role === 'voter') return;
  // A matching join record means that an earlier attempt completed the sync. Otherwise, a sync that is still
  // making progress continues, and any other sync starts over.
  if (member && (await readJoinRecord(host, ctx)) === member.id) return sync.commit(member.id);
  const isSyncing = member !== undefined && (await sync.status(member.id)).state === 'syncing';
  const id = isSyncing ? member.id : await startSync(unit);
  try {
    await waitUntilSynced(unit, id);
  } catch (error) {
    // Discard the failed sync, so that the next attempt rereads the unit's settings.
    if (error instanceof RollgateError && error.code === 'HOST_START_FAILED') await sync.discardAll();
    throw error;
  }
  // Write the record first, so that a retry finishes the move and does not resync.
  await writeJoinRecord(host, id, ctx);
  await sync.commit(id);
}

/**
 * Starts a sync from scratch and returns the new member ID. The ID must change, because the leader remembers
 * how much of the Raft log the previous member had.
 */
async function startSync(unit: UnitNode): Promise<string> {
  const { cluster, node } = unit;
  const { host, sync, ctx } = openNode(unit);
  const config = await readUnitConfig(host, ctx);
  await leaveCluster(unit);
  await host.lifecycle.stop(launch(cluster, node), stopLimits, ctx);
  await addLearner(unit, node);
  const view = await readLeaderView(unit);
  const member = memberOf(view, node);
  if (member === undefined) throw notAMember(node);
  // The unit may have run and created data before it was blocked.
  await host.data.moveAside(`replaced-${hex(member.id)}`, launch(cluster, node), ctx, startBlocker);
  const url = peerUrl(settingsOf(cluster), node);
  await sync.start(member.id, config, initialCluster(view.members, member, memberNameOf(config), url));
  return member.id;
}

/**
 * Waits until the member responds to clients. It does so only after applying the entry that publishes its
 * name, and therefore all earlier entries (`ReadyNotify` in
 * https://github.com/etcd-io/etcd/blob/main/server/embed/serve.go).
 */
async function waitUntilSynced(unit: UnitNode, id: string): Promise<void> {
  const { node } = unit;
  const { sync, ctx } = openNode(unit);
  let lastError = 'a different member responds at its address';
  // The time at which the member list first showed the member as `started`.
  let joinedAt: number | undefined;
  const isSynced = async (): Promise<boolean> => {
    const { state, logTail } = await sync.status(id);
    const failed = (reason: string) =>
      new RollgateError(
        'HOST_START_FAILED',
        `initial sync of ${node} failed: ${reason}. Last output:\n${logTail}`,
        "Check the node's etcd configuration, its certificates and its connectivity to the other members, then retry.",
      );
    if (state === 'stopped') throw failed('etcd exited');
    try {
      const { memberId, applied } = await readStatus(unit, node);
      if (memberId === id && applied > 0 && (await readMember(unit))?.started === true) return true;
    } catch (error) {
      ctx.signal.throwIfAborted();
      lastError = messageOf(error);
    }
    if (state === 'stalled') throw failed(`no data was received for ${stallSeconds} s (${lastError})`);
    if ((await readMember(unit))?.started === true) joinedAt ??= Date.now();
    if (joinedAt !== undefined && Date.now() - joinedAt > responseTimeoutMs)
      throw failed(`the member joined the cluster but is not responding (${lastError})`);
    return false;
  };
  await waitUntil(isSynced, { pollMs: 300 }, ctx);
}

/**
 * Limits the wait for a member that has joined but that the worker cannot reach. In a busy cluster, such a
 * member keeps writing, so it never counts as stalled.
 */
const responseTimeoutMs = 1_800_000;

export async function unblockUnit(unit: UnitNode): Promise<void> {
  const { host, sync, ctx } = openNode(unit);
  const member = await readMember(unit);
  if (member === undefined) throw notAMember(unit.node);
  if (member.role === 'voter') return;
  if ((await readJoinRecord(host, ctx)) !== member.id) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `the data directory of ${unit.node} does not belong to member ${hex(member.id)}`,
      `Rebuild the member: rollgate grow FILE --rebuild ${unit.node}`,
    );
  }
  await sync.commit(member.id);
  await host.files.remove(startBlocker, ctx);
}
