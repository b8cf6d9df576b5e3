import { whyLagExceeds, whyNotReplica, whyUnhealthy } from '../core/gates/facts.js';
import type { ClusterView, NodeId } from '../core/index.js';
import { findNode, nodesOf, RollgateError, valueOf } from '../core/index.js';
import { comparesCopies } from '../core/plan/capabilities.js';
import { type Check, CheckFailure, fails, type Finding, holds } from './check.js';
import type { Trial } from './trial.js';

/** How often a node that has just gone on is asked whether it has what it says it has. */
const comparisons = 5;

/** What is said of a node that cannot have answered; nothing where all of it is unknown. */
function saidOf(view: ClusterView, id: NodeId): string[] {
  const node = findNode(view, id);
  if (!node) return [];
  const { role, serving, position, lag } = node;
  const facts = Object.entries({ role, serving, position, lag });
  return [
    ...(valueOf(node.reachable) === true ? ['reachable'] : []),
    ...facts.flatMap(([name, fact]) => (fact.kind === 'known' ? [name] : [])),
  ];
}

/** A look while `id` cannot answer: it ends in time, says nothing of that node, and sees the others. */
async function lookWithout(
  { look, patience }: Trial,
  id: NodeId,
  how: string,
): Promise<Finding & { ms: number }> {
  const { view, ms } = await look();
  const said = saidOf(view, id);
  const silent = nodesOf(view).flatMap((n) => (n.id === id ? [] : (whyUnhealthy(n)?.observed ?? [])));
  const finding =
    said.length > 0
      ? fails(
          `${id} was ${how}, but the adapter still reported its state (${said.join(', ')})`,
          'Make "observe" query the node on every call and exit with an error if the node does not respond.',
        )
      : ms > patience.look
        ? fails(
            `observing the cluster took ${ms} ms while ${id} was ${how}`,
            `Set a timeout on each request to a node, so that "observe" finishes within ${patience.look} ms.`,
          )
        : silent.length > 0
          ? fails(
              `other nodes were not reported as healthy while ${id} was ${how}: ${silent.join('; ')}`,
              'Make "observe" query only the requested node, so that one failed node does not affect the results for the others.',
            )
          : holds(`${id} was reported as unknown and the other nodes as healthy (observed in ${ms} ms)`);
  return { ...finding, ms };
}

export const frozenNode: Check = {
  name: 'frozen-node',
  claim: 'a frozen node is reported as unknown, and its lag is accurate after it resumes',
  breaks: 'freezes a replica for a few seconds (SIGSTOP)',
  async run(trial) {
    const { cluster, system, patience, ctx, look, until } = trial;
    const { primary, spare } = await trial.whole();
    const id = spare();
    trial.announce(`Freezing ${id} for a few seconds`);
    await trial.freeze(id);
    const found = await lookWithout(trial, id, 'frozen');
    if (found.kind !== 'holds') return found;
    const shows = async (token: string, on: readonly NodeId[], timeoutMs: number) => {
      const canary = { token, from: primary, on, timeoutMs, pollMs: patience.poll };
      return (await system.scratch.prove(cluster, canary, ctx)).seenOn;
    };
    const token = (n: number): string => `${ctx.runId}-frozen-${n}`;
    await shows(token(0), [], patience.look);
    const shown = await shows(token(0), [id], 500).catch((error: unknown): readonly NodeId[] => {
      // Some systems say so when a node does not answer.
      if (error instanceof RollgateError) return [];
      throw error;
    });
    if (shown.includes(id)) {
      return fails(
        `a read on ${id} returned a new write although the node was frozen`,
        `When "stale" is true, make "read" return the node's local data without querying another node.`,
      );
    }
    if (await isCompared(trial)) {
      return fails(
        `the data comparison passed on all nodes although ${id} was frozen`,
        'Make "compare" return a digest that the requested node computes from its local data.',
      );
    }
    await trial.bringBack(id);
    let compared = 0;
    const isBack = await until(async () => {
      // Others write on.
      await shows(token(compared), [], patience.look);
      const node = findNode((await look()).view, id);
      if (!node || whyLagExceeds(node, 0, '')) return false;
      if (!(await shows(token(compared), [id], 0)).includes(id))
        throw new CheckFailure(
          `${id} reported no lag, but an earlier write could not be read on that node`,
          'Set "applied" to the last log entry that the node applied, not the last entry that it received.',
        );
      return ++compared === comparisons;
    });
    if (isBack) return holds(`${found.seen}; after resuming, ${id} caught up and had every test write`);
    const node = findNode((await look()).view, id);
    return fails(
      `${id} did not catch up after resuming: ${node?.lag.kind === 'unknown' ? node.lag.reason : `its lag is ${node?.lag.value ?? 'unknown'}`}`,
      `Make "observe" report the node's current log position in "applied".`,
    );
  },
};

/** Long enough for a digest that does not need the frozen node, ms. */
const compareMs = 3000;

async function isCompared({ system, cluster, ctx, offers }: Trial): Promise<boolean> {
  if (!system.backup || !comparesCopies(await offers())) return false;
  const signal = AbortSignal.any([ctx.signal, AbortSignal.timeout(compareMs)]);
  try {
    return (await system.backup.compare(cluster, { ...ctx, signal })).verdict === 'pass';
  } catch (error) {
    ctx.signal.throwIfAborted();
    // Nobody waits for a frozen node any longer: it was not compared.
    if (signal.aborted) return false;
    throw error;
  }
}

export const deadNode: Check = {
  name: 'dead-node',
  claim: 'a dead node is reported as unknown',
  breaks: 'kills a replica (SIGKILL) and restarts it',
  async run(trial) {
    const { spare } = await trial.whole();
    const id = spare();
    trial.announce(`Killing and restarting ${id}`);
    // As a run does before it stops a node.
    await trial.system.keepUpstream?.(trial.cluster, id, trial.ctx);
    await trial.kill(id);
    const found = await lookWithout(trial, id, 'dead');
    await trial.requireDown(id);
    if (found.kind !== 'holds') return found;
    if (await trial.bringBack(id)) {
      return fails(
        `${id} restarted as a second primary; any writes that it accepted before it was reattached are lost`,
        `Make "attach" and "transfer" persist the node's role across restarts. Alternatively, make a restarted node reject writes and report "serving": false until "attach" is called for it.`,
      );
    }
    let against = 'the node could not be observed';
    const isBack = await trial.until((view) => {
      const node = findNode(view, id);
      if (!node) return false;
      against =
        (whyUnhealthy(node) ?? whyNotReplica(node) ?? whyLagExceeds(node, 0, view.positionUnit))?.observed ??
        '';
      return against === '';
    });
    if (isBack) return holds(`${found.seen}; after restarting, ${id} caught up`);
    const isTold = (await trial.offers()).attaches === true;
    return fails(
      `${id} did not recover after a restart: ${against}`,
      `Check the server log of ${id}.${isTold ? '' : ' If a restarted node does not find the primary automatically, implement "attach".'}`,
    );
  },
};

export const deadPrimary: Check = {
  name: 'dead-primary',
  claim: 'an acknowledged write survives a primary crash',
  breaks: 'kills the primary (SIGKILL) and restarts it',
  async run(trial) {
    const { primary, group, spare } = await trial.whole();
    spare();
    if (valueOf(group.durability) !== 'quorum') {
      return {
        kind: 'not-tried',
        seen: 'writes are not acknowledged by a quorum, so they are not expected to survive a primary crash',
      };
    }
    trial.announce(`Killing and restarting primary ${primary}`);
    const key = await trial.write();
    await trial.kill(primary);
    const leader = (view: ClusterView): NodeId | undefined =>
      view.groups.find((g) => g.id === group.id)?.primaries[0];
    let heir: NodeId | undefined;
    // Of the others nobody need take over by himself: then it is there when the primary is back.
    if ((await trial.offers()).switchover === 'transfer') {
      await trial.until((view) => {
        heir = leader(view);
        return heir !== undefined && heir !== primary;
      });
      await trial.requireDown(primary);
      if (heir === undefined || heir === primary) {
        return fails(
          `${primary} was killed, but ${heir === undefined ? 'no other node is reported as the primary' : 'it is still reported as the primary'}`,
          `Make "observe" report each node's current role and epoch (leadership term).`,
        );
      }
      if (!(await trial.has(key))) return lost(`${heir} took over`);
    }
    await trial.bringBack(primary);
    await trial.whole();
    if (!(await trial.has(key))) return lost(`${primary} was restarted`);
    return holds(
      heir === undefined
        ? `${primary} restarted and still has the write`
        : `${heir} took over and has the write`,
    );
  },
};

const lost = (when: string): Finding =>
  fails(
    `an acknowledged write was missing after ${when}`,
    'Acknowledge a write only when it can survive the loss of one node. If replication is asynchronous, report "acknowledges": "primary" in the "describe" response.',
  );
