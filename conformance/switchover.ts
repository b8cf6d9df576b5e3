import { settlePrimary } from '../activities/settle-primary.js';
import { checkReplicasFollow } from '../core/gates/primary.js';
import { type EffectContext, type GroupId, groupsIn, type NodeId, valueOf } from '../core/index.js';
import { createNoRouter } from '../routers/none.js';
import { type Check, CheckFailure, type Finding, holds, notOffered } from './check.js';
import { whileWriting } from './fast-writers.js';
import type { Trial, Whole } from './trial.js';

/** As a run does it, ms. */
const moveMs = 20_000;
/** A move that does not hold writes loses those of a few milliseconds, and not each time: so many are made at least. */
const asynchronousMoves = 6;

const holdWrites =
  'Make "transfer" pause writes on the old primary, wait for the replica to receive the last write, and only then promote the replica. See docs/shards.md.';

export const switchover: Check = {
  name: 'switchover',
  claim: 'switching over and back under write load loses no acknowledged writes',
  breaks: 'switches each group over to a replica and back',
  async run(trial): Promise<Finding> {
    if ((await trial.offers()).switchover === undefined)
      return notOffered('the adapter does not support switchover');
    const groups = groupsIn(trial.cluster);
    const seen: string[] = [];
    for (const group of groups) seen.push(await thereAndBack(trial, group, groups.length));
    return holds(seen.join('; '));
  },
};

async function thereAndBack(trial: Trial, group: GroupId, groups: number): Promise<string> {
  const before = await trial.whole(group);
  const { primary } = before;
  const other = before.spare();
  const isAsynchronous = valueOf(before.group.durability) === 'asynchronous';
  const rounds = isAsynchronous ? Math.ceil(asynchronousMoves / 2 / groups) : 1;
  trial.announce(
    `Switching over from ${primary} to ${other} and back${rounds > 1 ? `, ${rounds} times` : ''}`,
  );
  // A switchover by a fence that is cut short leaves a primary stopped.
  trial.undoLater(`restore a single primary in group ${group}`, async (by) => {
    const { waiting } = await settle(trial, { group }, by);
    if (waiting !== undefined) throw new Error(waiting);
  });
  const epochs = [before.epoch];
  let [written, ms] = [0, 0];
  for (let made = 0; made < rounds * 2; made++) {
    const to = made % 2 === 0 ? other : primary;
    const from = made === 0 ? before : await trial.whole(group);
    const { system, cluster, ctx } = trial;
    if (system.switchover?.kind === 'fence')
      await system.switchover.prepare(cluster, from.primary, [to], ctx);
    const {
      result: epoch,
      acknowledged,
      lost,
      tookMs,
    } = await whileWriting(trial, group, () => move(trial, from, to));
    if (lost > 0) {
      throw new CheckFailure(
        `the switchover from ${from.primary} to ${to} lost ${lost} of ${acknowledged} acknowledged writes`,
        isAsynchronous
          ? holdWrites
          : 'Make "transfer" promote a node only after that node has every acknowledged write.',
      );
    }
    await requireFollowers(trial, from, to);
    if (made === 0) await moveAgain(trial, from, to, epoch);
    epochs.push(epoch);
    [written, ms] = [written + acknowledged, ms + tookMs];
  }
  const rate = Math.round((written * 1000) / Math.max(1, ms));
  // With a write in every few milliseconds a move that does not hold them is seen.
  const doubt =
    isAsynchronous && rate < 200
      ? '; this rate may be too low to detect lost writes (an adapter that implements "session" writes faster)'
      : '';
  return `${primary} → ${other} → ${primary}, epoch ${epochs.join(' → ')}; ${written} writes at ${rate} per second${doubt}`;
}

const settle = (
  { system, cluster }: Trial,
  { group, move }: { group: string; move?: { from: NodeId; to: NodeId; epoch: number } },
  ctx: EffectContext,
) =>
  settlePrimary(
    { system: () => system, router: createNoRouter },
    {
      cluster,
      group,
      runId: ctx.runId,
      stopMs: 30_000,
      startMs: 60_000,
      pollMs: 50,
      ...(move && {
        move: { from: move.from, candidates: [move.to], epoch: move.epoch, timeoutMs: moveMs },
      }),
    },
    ctx,
    120_000,
  );

/** @returns the epoch after it */
async function move(
  trial: Trial,
  { group, primary: from, epoch }: Whole,
  to: NodeId,
  when = '',
): Promise<number> {
  const {
    primary,
    epoch: after,
    refused,
  } = await settle(trial, { group: group.id, move: { from, to, epoch } }, trial.ctx);
  if (refused) throw new CheckFailure(`${when}${refused.message}`, refused.remedy);
  if (primary === to && after !== undefined && after > epoch) return after;
  throw new CheckFailure(
    `${when}expected primary ${to} in an epoch (leadership term) after ${epoch}, but the primary is ${primary ?? 'unknown'} and the epoch is ${after ?? 'unknown'}`,
    'Make the "epoch" value in the "observe" response increase whenever the primary changes.',
  );
}

/** As after a crash that has kept the answer from a run. */
async function moveAgain(trial: Trial, from: Whole, to: NodeId, epoch: number): Promise<void> {
  const again = await move(trial, from, to, 'repeating the switchover request failed: ');
  if (again === epoch) return;
  throw new CheckFailure(
    `repeating the switchover request changed the epoch from ${epoch} to ${again}`,
    'Make "transfer" do nothing if the target node is already the primary.',
  );
}

/** By the gate that a run asks after a move. */
async function requireFollowers(trial: Trial, { group }: Whole, primary: NodeId): Promise<void> {
  let astray: { id: NodeId; why: string }[] = [];
  const isFollowed = await trial.until(({ groups }) => {
    const now = groups.find((g) => g.id === group.id) ?? group;
    astray = now.nodes.flatMap(({ id }) => {
      const { verdict, observed } = checkReplicasFollow(now, primary, [id]);
      return id === primary || verdict === 'pass' ? [] : [{ id, why: observed }];
    });
    return astray.length === 0;
  });
  if (isFollowed) return;
  throw new CheckFailure(
    `${astray.map((n) => n.id).join(', ')} did not start replicating from the new primary ${primary}: ${[...new Set(astray.map((n) => n.why))].join('; ')}`,
    (await trial.offers()).attaches
      ? 'Make "attach" configure the node to replicate from the primary given in "to".'
      : 'If replicas do not find a new primary automatically, implement "attach".',
  );
}
