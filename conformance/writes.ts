import { counted, plural } from '../core/format.js';
import { groupsIn, type GroupView, messageOf, RollgateError, type WriteOutcome } from '../core/index.js';
import { type Check, fails, type Finding, holds } from './check.js';
import { type Trial, Unfit } from './trial.js';

const doneMeansDone =
  'Acknowledge a write only after it is committed, and return "refused" only if the write can never take effect.';

const ownShard = `Make "write" store every key in the requested node's shard.`;

export const writes: Check = {
  name: 'writes',
  claim: 'a write accepted by any node can be read on every node in its group',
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
  if (primary === undefined) throw new Unfit('the group has no primary');
  const on = group.nodes.map((n) => n.id);
  const through: string[] = [];
  for (const from of [primary, ...on.filter((id) => id !== primary)]) {
    const canary = { token: `${ctx.runId}-${from}`, from, on };
    try {
      const limits = { timeoutMs: patience.look, pollMs: patience.poll };
      const { seenOn, why } = await system.scratch.prove(cluster, { ...canary, ...limits }, ctx);
      const missing = on.filter((id) => !seenOn.includes(id));
      const unread = `a write sent to ${from} could not be read on ${missing.join(', ')}`;
      if (missing.length > 0 && why !== undefined)
        return fails(
          `${unread}: ${why}`,
          'Make "read" return local data on every node, including replicas, when "stale" is true.',
        );
      if (missing.length > 0)
        return fails(unread, groupsIn(cluster).length > 1 ? `${ownShard} ${doneMeansDone}` : doneMeansDone);
      through.push(from);
    } catch (error) {
      ctx.signal.throwIfAborted();
      // Replicas need not take writes.
      if (from === primary) throw error;
    }
  }
  return holds(`wrote to ${through.join(', ')}; read on ${on.join(', ')}`);
}

export const ledger: Check = {
  name: 'ledger',
  claim: 'acknowledged writes are stored, and refused writes are not',
  async run({ cluster, system, patience, ctx }) {
    const { probe } = system;
    if (!probe) return { kind: 'not-offered', seen: `${system.name} does not support the write probe` };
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
      return fails(`could not read back the test writes: ${messageOf(error)}`, error.remedy);
    }
    const count = (kind: WriteOutcome['kind']): number => outcomes.filter((o) => o === kind).length;
    const lost = outcomes.filter((o, i) => o === 'acknowledged' && !there.has(i)).length;
    const risen = outcomes.filter((o, i) => o === 'refused' && there.has(i)).length;
    if (lost > 0)
      return fails(
        `${lost} of ${count('acknowledged')} acknowledged writes ${plural(lost, 'is', 'are')} missing`,
        doneMeansDone,
      );
    if (risen > 0)
      return fails(
        `${risen} refused ${plural(risen, 'write was', 'writes were')} stored anyway`,
        doneMeansDone,
      );
    if (count('acknowledged') === 0)
      return fails(
        `no write was acknowledged: ${reason}`,
        'Check that the cluster accepts writes. In session mode, the adapter must print exactly one line per request and send all other output to standard error.',
      );
    return holds(`${counted(count('acknowledged'), 'write')} acknowledged, none lost`);
  },
};
