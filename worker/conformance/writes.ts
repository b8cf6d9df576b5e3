import { counted, plural } from '../../core/format.js';
import { groupsIn, type GroupView, messageOf, RollgateError, type WriteOutcome } from '../../core/index.js';
import { type Check, CheckFailure, fails, type Finding, passes } from './check.js';
import { type Harness, PreconditionError } from './harness.js';

const durabilityRemedy =
  'Acknowledge a write only after it is committed, and return "refused" only if the write can never take effect.';

const shardRemedy = `Make "write" store every key in the requested node's shard.`;

export const writes: Check = {
  name: 'writes',
  claim: 'a write accepted by any node reaches every node in its group',
  async run(harness) {
    const { groups } = (await harness.observe()).view;
    await harness.system.scratch.create(harness.cluster, harness.ctx);
    const summaries: string[] = [];
    for (const group of groups) {
      const finding = await checkGroupWrites(harness, group);
      if (finding.kind !== 'holds') return finding;
      summaries.push(finding.seen);
    }
    return passes(summaries.join('; '));
  },
};

async function checkGroupWrites(harness: Harness, group: GroupView): Promise<Finding> {
  const { cluster, system, timeouts, ctx } = harness;
  const { noReplicaReads } = await harness.capabilities();
  const [primary] = group.primaries;
  if (primary === undefined) throw new PreconditionError('the group has no primary');
  const nodes = group.nodes.map((n) => n.id);
  const acceptedBy: string[] = [];
  for (const from of [primary, ...nodes.filter((id) => id !== primary)]) {
    const canary = { token: `${ctx.runId}-${from}`, from, on: nodes };
    try {
      const limits = { timeoutMs: timeouts.requestMs, pollMs: timeouts.pollMs };
      const { seenOn, why } = await system.scratch.prove(cluster, { ...canary, ...limits }, ctx);
      const missing = nodes.filter((id) => !seenOn.includes(id));
      if (missing.length > 0 && noReplicaReads)
        return fails(
          `a write sent to ${from} could not be verified by applied position on ${missing.join(', ')}: ${why ?? ''}`,
          'Make "observe" report the last log entry that each node applied in "applied", and make "read" work on the primary.',
        );
      const unread = `a write sent to ${from} could not be read on ${missing.join(', ')}`;
      if (missing.length > 0 && why !== undefined)
        return fails(
          `${unread}: ${why}`,
          'Make "read" return local data on every node, including replicas, when "stale" is true. If the service cannot do that, list "replica-reads" under "lacks" in the "describe" response.',
        );
      if (missing.length > 0)
        return fails(
          unread,
          groupsIn(cluster).length > 1 ? `${shardRemedy} ${durabilityRemedy}` : durabilityRemedy,
        );
      acceptedBy.push(from);
    } catch (error) {
      ctx.signal.throwIfAborted();
      // A replica may reject writes.
      if (from === primary) throw error;
    }
  }
  if (noReplicaReads) await requireNoReplicaReads(harness, primary, nodes);
  const method = noReplicaReads ? 'no replica reads, so verified by applied position' : 'read';
  return passes(`wrote to ${acceptedBy.join(', ')}; ${method} on ${nodes.join(', ')}`);
}

/** Detects a false declaration, which would give every run a weaker replication test than necessary. */
async function requireNoReplicaReads(
  { cluster, system, timeouts, ctx }: Harness,
  primary: string,
  nodes: readonly string[],
): Promise<void> {
  const on = nodes.filter((id) => id !== primary);
  const canary = { token: `${ctx.runId}-declared`, from: primary, on, pollMs: timeouts.pollMs };
  // Let the replicas apply the value first, so that one read on each is conclusive.
  await system.scratch.prove(cluster, { ...canary, timeoutMs: timeouts.requestMs }, ctx);
  const { seenOn } = await system.scratch.prove(cluster, { ...canary, timeoutMs: 0, byRead: true }, ctx);
  if (on.length === 0 || seenOn.length < on.length) return;
  throw new CheckFailure(
    `the adapter lists "replica-reads" under "lacks", but a new write was read on ${seenOn.join(', ')}`,
    'Remove "replica-reads" from "lacks". If replicas forward reads to the primary, make "read" return "refused" on a replica when "stale" is true.',
  );
}

export const ledger: Check = {
  name: 'ledger',
  claim: 'acknowledged writes are stored, and refused writes are not',
  async run({ cluster, system, timeouts, ctx }) {
    const { probe } = system;
    if (!probe) return { kind: 'not-offered', seen: `${system.name} does not support the write probe` };
    const outcomes: WriteOutcome['kind'][] = [];
    let reason = '';
    // Writer IDs start at 1, because the harness uses 0.
    for (const [writer, { group }] of cluster.nodes.entries()) {
      const client = probe.connect(cluster, { name: 'adapter-test', group });
      try {
        const key = { runId: ctx.runId, writer: writer + 1, seq: 1 };
        const outcome = await client.write(key, timeouts.requestMs);
        if (outcome.kind !== 'acknowledged') reason = outcome.reason;
        outcomes.push(outcome.kind);
        // Read in the same session, as the probe does, to exercise the adapter's session mode. The value is
        // irrelevant.
        if (outcome.kind === 'acknowledged') await client.read(timeouts.requestMs, 0);
      } finally {
        await client.close();
      }
    }
    const stored = new Set<number>();
    try {
      for await (const key of probe.readBack(cluster, ctx.runId)) stored.add(key.writer - 1);
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof RollgateError)) throw error;
      return fails(`could not read back the test writes: ${messageOf(error)}`, error.remedy);
    }
    const count = (kind: WriteOutcome['kind']): number => outcomes.filter((o) => o === kind).length;
    const lost = outcomes.filter((o, i) => o === 'acknowledged' && !stored.has(i)).length;
    const resurrected = outcomes.filter((o, i) => o === 'refused' && stored.has(i)).length;
    if (lost > 0)
      return fails(
        `${lost} of ${count('acknowledged')} acknowledged writes ${plural(lost, 'is', 'are')} missing`,
        durabilityRemedy,
      );
    if (resurrected > 0)
      return fails(
        `${resurrected} refused ${plural(resurrected, 'write was', 'writes were')} stored anyway`,
        durabilityRemedy,
      );
    if (count('acknowledged') === 0)
      return fails(
        `no write was acknowledged: ${reason}`,
        'Check that the cluster accepts writes. In session mode, the adapter must print exactly one line per request and send all other output to standard error.',
      );
    return passes(`${counted(count('acknowledged'), 'write')} acknowledged, none lost`);
  },
};
