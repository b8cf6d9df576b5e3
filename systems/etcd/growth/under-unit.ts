import { messageOf, type NodeId, nodeSpec, RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { settingsOf } from '../client.js';
import type { EtcdOperation } from '../context.js';
import { launch, peerUrl } from '../launch.js';
import { hex } from '../member-list.js';
import { memberOf, readAsPrimary } from '../membership/change.js';
import { addLearner } from '../membership/membership.js';
import { unlist } from '../membership/remove-member.js';
import { initialCluster, joinOf, notAMember, recordJoin } from '../membership/start-member.js';
import { readStatus } from '../status.js';
import { firstStartOn, idleSeconds } from './first-start.js';
import { memberNameOf, unitStartOf } from './unit-settings.js';

/**
 * On an empty directory a unit may found a cluster of its own, after a reboot for one. etcd starts on none that has a plain file of this
 * name, with data or without: `identifyDataDirOrDie` in https://github.com/etcd-io/etcd/blob/main/server/etcdmain/etcd.go.
 */
export const bar = 'proxy';
const barText =
  'rollgate is adding or rebuilding this member. This file prevents etcd from starting until the initial sync is complete.\n';

const stopLimits = { timeoutMs: 60_000, pollMs: 100 };

/** A node that its own unit starts, with settings that are not ours to change. */
interface UnitNode extends EtcdOperation {
  readonly node: NodeId;
}

function placeOf({ host, cluster, node, ctx }: UnitNode) {
  const spec = nodeSpec(cluster, node);
  return { spec, ctx, host: host(spec), first: firstStartOn(host(spec), ctx) };
}

const listed = async (unit: UnitNode) => memberOf(await readAsPrimary(unit), unit.node);

async function putBar(unit: UnitNode): Promise<void> {
  const { host, ctx } = placeOf(unit);
  await host.data.create(ctx);
  await host.files.write(bar, barText, ctx);
}

/** The bar comes first: of a member that has lost its data, only its entry in the list keeps the unit from founding a cluster. */
export async function leave(unit: UnitNode): Promise<void> {
  const { host, first, ctx } = placeOf(unit);
  await putBar(unit);
  try {
    await unlist(unit, unit.node);
  } catch (error) {
    // A voter that stays has to be able to start again.
    if ((await listed(unit))?.role === 'voter') await host.files.remove(bar, ctx);
    throw error;
  }
  await first.dropAll();
}

/** Make it a learner with whole data, stopped and barred. @throws HOST_START_FAILED */
export async function join(unit: UnitNode): Promise<void> {
  const { host, first, ctx } = placeOf(unit);
  const member = await listed(unit);
  if (member?.role === 'voter') return;
  if (member && (await joinOf(host, ctx)) === member.id) return first.place(member.id);
  const goesOn = member !== undefined && (await first.look(member.id)).state === 'works';
  const id = goesOn ? member.id : await beginAnew(unit);
  try {
    await untilWhole(unit, id);
  } catch (error) {
    // The next attempt has to read the settings anew.
    if (error instanceof RollgateError && error.code === 'HOST_START_FAILED') await first.dropAll();
    throw error;
  }
  await recordJoin(host, id, ctx);
  await first.place(id);
}

/** As another member than before: the leader remembers how much of the log the former one had. @returns its id */
async function beginAnew(unit: UnitNode): Promise<string> {
  const { cluster, node } = unit;
  const { host, first, ctx } = placeOf(unit);
  const start = await unitStartOf(host, ctx);
  await leave(unit);
  await host.lifecycle.stop(launch(cluster, node), stopLimits, ctx);
  await addLearner(unit, node);
  const view = await readAsPrimary(unit);
  const member = memberOf(view, node);
  if (member === undefined) throw notAMember(node);
  // Its unit may have run before the bar was there.
  await host.data.moveAside(`replaced-${hex(member.id)}`, launch(cluster, node), ctx, bar);
  const own = peerUrl(settingsOf(cluster), node);
  await first.begin(member.id, start, initialCluster(view.members, member, memberNameOf(start), own));
  return member.id;
}

/**
 * A member answers clients only when it has applied the entry by which it has told its name, and so all before that: `ReadyNotify` in
 * https://github.com/etcd-io/etcd/blob/main/server/embed/serve.go.
 */
async function untilWhole(unit: UnitNode, id: string): Promise<void> {
  const { node } = unit;
  const { first, ctx } = placeOf(unit);
  let answer = 'a different member responds at its address';
  let namedAt: number | undefined;
  const isWhole = async (): Promise<boolean> => {
    const { state, said } = await first.look(id);
    const failed = (seen: string) =>
      new RollgateError(
        'HOST_START_FAILED',
        `initial sync of ${node} failed: ${seen}. Last output:\n${said}`,
        "Check the node's etcd configuration, its certificates and its connectivity to the other members, then retry.",
      );
    if (state === 'ended') throw failed('etcd exited');
    try {
      const { memberId, applied } = await readStatus(unit, node);
      if (memberId === id && applied > 0 && (await listed(unit))?.started === true) return true;
    } catch (error) {
      ctx.signal.throwIfAborted();
      answer = messageOf(error);
    }
    if (state === 'idle') throw failed(`no data was received for ${idleSeconds} s (${answer})`);
    if ((await listed(unit))?.started === true) namedAt ??= Date.now();
    if (namedAt !== undefined && Date.now() - namedAt > answersWithinMs)
      throw failed(`the member joined the cluster but is not responding (${answer})`);
    return false;
  };
  await waitUntil(isWhole, { pollMs: 300 }, ctx);
}

/** One that follows a busy cluster is never idle, also where the worker does not reach it. */
const answersWithinMs = 1_800_000;

/** Let its unit start. @throws SYSTEM_REFUSED when its data is not whole */
export async function liftBar(unit: UnitNode): Promise<void> {
  const { host, first, ctx } = placeOf(unit);
  const member = await listed(unit);
  if (member === undefined) throw notAMember(unit.node);
  if (member.role === 'voter') return;
  if ((await joinOf(host, ctx)) !== member.id) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `the data directory of ${unit.node} does not belong to member ${hex(member.id)}`,
      `Rebuild the member: rollgate grow FILE --rebuild ${unit.node}`,
    );
  }
  await first.place(member.id);
  await host.files.remove(bar, ctx);
}
