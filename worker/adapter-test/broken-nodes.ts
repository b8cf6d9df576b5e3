import { healthy, isReplica, lagsAtMost } from '../../core/gates/facts.js';
import type { ClusterView, NodeId } from '../../core/index.js';
import { findNode, nodesOf, RollgateError, valueOf } from '../../core/index.js';
import { comparesCopies } from '../../core/plan/capabilities.js';
import { type Check, fails, type Finding, holds, Unfit } from './check.js';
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
  const silent = nodesOf(view).flatMap((n) => (n.id === id ? [] : (healthy(n)?.observed ?? [])));
  const finding =
    said.length > 0
      ? fails(
          `${id} was ${how}, and the adapter said its ${said.join(', ')}`,
          'Say only what the node has answered just now; where it does not answer, end with an error.',
        )
      : ms > patience.look
        ? fails(
            `with ${id} ${how} a look took ${ms} ms`,
            `Let it end within ${patience.look} ms: give each question to a node a time limit.`,
          )
        : silent.length > 0
          ? fails(
              `with ${id} ${how} the others were not seen: ${silent.join('; ')}`,
              'Ask each node itself, and none of them for another.',
            )
          : holds(`${id} unknown, the others seen, in ${ms} ms`);
  return { ...finding, ms };
}

export const frozenNode: Check = {
  name: 'frozen-node',
  claim: 'a node that hangs is unknown, and its lag is true when it goes on',
  breaks: 'a replica stands still for some seconds (SIGSTOP)',
  async run(trial) {
    const { cluster, system, patience, ctx, look, until } = trial;
    const { primary, spare } = await trial.whole();
    const id = spare();
    trial.announce(`${id} is frozen, and goes on after some seconds`);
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
        `${id} was frozen, and a write that was made meanwhile was read on it`,
        'Read what the node itself holds, without asking another one (stale).',
      );
    }
    if (await isCompared(trial)) {
      return fails(
        `${id} was frozen, and the copies of all nodes were compared`,
        'Let each node make its own digest, and ask it for that itself.',
      );
    }
    await trial.bringBack(id);
    let compared = 0;
    const isBack = await until(async () => {
      // Others write on.
      await shows(token(compared), [], patience.look);
      const node = findNode((await look()).view, id);
      if (!node || lagsAtMost(node, 0, '')) return false;
      if (!(await shows(token(compared), [id], 0)).includes(id)) throw new Untrue(id);
      return ++compared === comparisons;
    }).catch((error: unknown) => {
      if (error instanceof Untrue) return error;
      throw error;
    });
    if (isBack instanceof Untrue) return fails(isBack.message, isBack.remedy);
    if (isBack) return holds(`${found.seen}; then back at lag 0, with every write`);
    const node = findNode((await look()).view, id);
    return fails(
      `${id} went on, and is not seen at lag 0: ${node?.lag.kind === 'unknown' ? node.lag.reason : `it lags ${node?.lag.value ?? ''}`}`,
      'Let it say the last entry that it has applied now.',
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

class Untrue extends Unfit {
  constructor(node: NodeId) {
    super(
      `${node} said that it had everything, and a write from before was not read on it`,
      'Let it say the last entry that it has applied, not one that it has received or heard of.',
    );
  }
}

export const deadNode: Check = {
  name: 'dead-node',
  claim: 'a node that is dead is unknown',
  breaks: 'a replica is killed (SIGKILL) and started again',
  async run(trial) {
    const { spare } = await trial.whole();
    const id = spare();
    trial.announce(`${id} is killed, and started again`);
    // As a run does before it stops a node.
    await trial.system.keepUpstream?.(trial.cluster, id, trial.ctx);
    await trial.kill(id);
    const found = await lookWithout(trial, id, 'dead');
    await trial.requireDown(id);
    if (found.kind !== 'holds') return found;
    if (await trial.bringBack(id)) {
      return fails(
        `${id} came back as a second primary, which took writes until it was attached: those are lost`,
        'Let attach and transfer keep the role for the next start; or let a node that has not been told refuse writes, and say serving: false.',
      );
    }
    let against = 'it is not seen';
    const isBack = await trial.until((view) => {
      const node = findNode(view, id);
      if (!node) return false;
      against = (healthy(node) ?? isReplica(node) ?? lagsAtMost(node, 0, view.positionUnit))?.observed ?? '';
      return against === '';
    });
    if (isBack) return holds(`${found.seen}; then back at lag 0`);
    const isTold = (await trial.offers()).attaches === true;
    return fails(
      `${id} was started again, and is not back: ${against}`,
      `See the log of ${id}.${isTold ? '' : ' If it has to be told whom to follow after a start, answer to attach.'}`,
    );
  },
};

export const deadPrimary: Check = {
  name: 'dead-primary',
  claim: 'an acknowledged write survives the death of the primary',
  breaks: 'the primary is killed (SIGKILL) and started again',
  async run(trial) {
    const { primary, group, spare } = await trial.whole();
    spare();
    if (valueOf(group.durability) !== 'quorum') {
      return {
        kind: 'not-tried',
        seen: 'a write is acknowledged by the primary alone, so it may be lost with it',
      };
    }
    trial.announce(`${primary}, the primary, is killed, and started again`);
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
          `${primary} is dead, and ${heir === undefined ? 'no other node is seen as the primary' : 'is seen as the primary still'}`,
          'Let each node say its own role, and the epoch in which it has it.',
        );
      }
      if (!(await trial.has(key))) return lost(`${heir} has taken over`);
    }
    await trial.bringBack(primary);
    await trial.whole();
    if (!(await trial.has(key))) return lost(`${primary} was started again`);
    return holds(heir === undefined ? `${primary} came back with it` : `${heir} took over with it`);
  },
};

const lost = (when: string): Finding =>
  fails(
    `${when}, and a write that was acknowledged before is not there`,
    'Acknowledge a write once it cannot be lost with one node; or let the adapter say "acknowledges": "primary".',
  );
