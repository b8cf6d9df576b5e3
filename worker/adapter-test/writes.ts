import { groupsIn, type GroupView, messageOf, RollgateError, type WriteOutcome } from '../../core/index.js';
import { type Check, fails, type Finding, holds, Unfit } from './check.js';
import type { Trial } from './trial.js';

const doneMeansDone =
  'Acknowledge a write only once it is done, and refuse it only if it will never be done.';

const ownShard = 'Write to the shard of the node that is asked, whatever the key is.';

export const writes: Check = {
  name: 'writes',
  claim: 'a write is read on every node, through whichever node it was made',
  async run(trial) {
    const { groups } = (await trial.look()).view;
    await trial.system.scratch.create(trial.cluster, trial.ctx);
    const seen: string[] = [];
    for (const group of groups) {
      const found = await writesIn(trial, group);
      if (found.kind !== 'holds') return found;
      seen.push(found.seen);
    }
    return holds(seen.join('; '));
  },
};

async function writesIn({ cluster, system, patience, ctx }: Trial, group: GroupView): Promise<Finding> {
  const [primary] = group.primaries;
  if (primary === undefined) throw new Unfit('there is no primary', 'Bring the cluster to health first.');
  const on = group.nodes.map((n) => n.id);
  const through: string[] = [];
  for (const from of [primary, ...on.filter((id) => id !== primary)]) {
    const canary = { token: `${ctx.runId}-${from}`, from, on };
    try {
      const limits = { timeoutMs: patience.look, pollMs: patience.poll };
      const { seenOn, why } = await system.scratch.prove(cluster, { ...canary, ...limits }, ctx);
      const missing = on.filter((id) => !seenOn.includes(id));
      const unread = `a write through ${from} was not read on ${missing.join(', ')}`;
      if (missing.length > 0 && why !== undefined)
        return fails(`${unread}: ${why}`, 'Let each node answer a stale read, a replica too.');
      if (missing.length > 0)
        return fails(unread, groupsIn(cluster).length > 1 ? `${ownShard} ${doneMeansDone}` : doneMeansDone);
      through.push(from);
    } catch (error) {
      ctx.signal.throwIfAborted();
      // Replicas need not take writes.
      if (from === primary) throw error;
    }
  }
  return holds(`written through ${through.join(', ')}, read on ${on.join(', ')}`);
}

export const ledger: Check = {
  name: 'ledger',
  claim: 'what was acknowledged is there, and what was refused is not',
  async run({ cluster, system, patience, ctx }) {
    const { probe } = system;
    if (!probe) return { kind: 'not-offered', seen: `${system.name} has no probe` };
    const outcomes: WriteOutcome['kind'][] = [];
    let reason = '';
    for (const [writer, { group }] of cluster.nodes.entries()) {
      const client = probe.connect(cluster, { name: 'adapter-test', group });
      try {
        const outcome = await client.write({ runId: ctx.runId, writer: writer + 1, seq: 1 }, patience.look);
        if (outcome.kind !== 'acknowledged') reason = outcome.reason;
        outcomes.push(outcome.kind);
        // As the probe reads: in the same session, where there is one.
        if (outcome.kind === 'acknowledged') await client.read(patience.look, 0);
      } finally {
        await client.close();
      }
    }
    const there = new Set<number>();
    try {
      for await (const key of probe.readBack(cluster, ctx.runId)) there.add(key.writer - 1);
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof RollgateError)) throw error;
      return fails(`the writes cannot be read back: ${messageOf(error)}`, error.remedy);
    }
    const count = (kind: WriteOutcome['kind']): number => outcomes.filter((o) => o === kind).length;
    const lost = outcomes.filter((o, i) => o === 'acknowledged' && !there.has(i)).length;
    const risen = outcomes.filter((o, i) => o === 'refused' && there.has(i)).length;
    if (lost > 0)
      return fails(`${lost} of ${count('acknowledged')} acknowledged writes are not there`, doneMeansDone);
    if (risen > 0) return fails(`${risen} writes are there that were refused`, doneMeansDone);
    if (count('acknowledged') === 0)
      return fails(
        `no write was acknowledged: ${reason}`,
        'Remove the cause. A session prints exactly one line for each question; anything else goes to standard error.',
      );
    return holds(`${count('acknowledged')} acknowledged, none lost`);
  },
};
