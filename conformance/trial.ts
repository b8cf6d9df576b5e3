import { offersOf } from '../activities/plan-facts.js';
import { whyNotInSync, whyNotReplica, whyUnhealthy } from '../core/gates/facts.js';
import {
  type ClusterSpec,
  type ClusterView,
  type DataSystem,
  type EffectContext,
  findNode,
  type GroupId,
  groupsIn,
  type GroupView,
  type HostLookup,
  type HostStatus,
  messageOf,
  type NodeId,
  nodesOf,
  nodeSpec,
  type OfferedCapabilities,
  type ProbeKey,
  valueOf,
} from '../core/index.js';
import { poll, waitUntil } from '../util/poll.js';
import { signalNode } from './signal-node.js';

/** ms */
interface Patience {
  /** A look may take so long, whatever the nodes do. */
  readonly look: number;
  /** For a node to come back, and for a write to arrive. */
  readonly recovery: number;
  readonly poll: number;
}

export interface Tested {
  readonly cluster: ClusterSpec;
  readonly system: DataSystem;
  readonly host: HostLookup;
  readonly patience: Patience;
  /** Names of the acknowledged risks, as passed to `--accept`. */
  readonly accept?: readonly string[] | undefined;
  /** Called with a description of each disruptive action before the action starts. */
  readonly announce: (line: string) => void;
}

/** What a check works with. Everything that it breaks is put back by `undoAll`. */
export interface Trial extends Tested {
  readonly ctx: EffectContext;
  offers(): Promise<OfferedCapabilities>;
  look(): Promise<{ readonly view: ClusterView; readonly ms: number }>;
  /** Waits until every node serves and is in sync. @param group default: the first @throws Unfit */
  whole(group?: GroupId): Promise<Whole>;
  /** A look at every 100 ms or so until it holds; false when the time for a recovery is over. */
  until(holds: (view: ClusterView) => boolean | Promise<boolean>): Promise<boolean>;
  /** All processes of a node stand still. */
  freeze(node: NodeId): Promise<void>;
  /** SIGKILL to all processes of a node. */
  kill(node: NodeId): Promise<void>;
  /**
   * Let it go on, or start it; and tell it whom to follow, where it must be told. Idempotent.
   * @returns whether it took writes until then, beside the primary
   */
  bringBack(node: NodeId, by?: EffectContext): Promise<boolean>;
  /** @throws Unfit when a node that was killed runs again */
  requireDown(node: NodeId): Promise<void>;
  /** Noted before something is changed; idempotent. */
  undoLater(what: string, run: (ctx: EffectContext) => Promise<void>): void;
  /** One write that was acknowledged. @param group default: the first @throws Unfit */
  write(group?: GroupId): Promise<ProbeKey>;
  /** Whether a client reads it. */
  has(key: ProbeKey): Promise<boolean>;
}

export interface Whole {
  readonly group: GroupView;
  readonly primary: NodeId;
  readonly epoch: number;
  /** A replica without which clients can go on. @throws Unfit */
  spare(): NodeId;
}

/** The cluster is not as a check needs it, which says nothing about the adapter. */
export class Unfit extends Error {
  override readonly name = 'Unfit';
  constructor(
    message: string,
    readonly remedy = 'Make sure that all nodes are running and healthy, then run the test again.',
  ) {
    super(message);
  }
}

export const writesUnacknowledged = (reason: string): Unfit =>
  new Unfit(
    `writes are not being acknowledged: ${reason}`,
    'Check that the cluster accepts writes, then run the test again.',
  );

interface Undo {
  readonly what: string;
  readonly run: (ctx: EffectContext) => Promise<void>;
}

export function createTrial(tested: Tested, ctx: EffectContext): Trial & { undoAll(): Promise<string[]> } {
  const { cluster, system, host, patience } = tested;
  const undos: Undo[] = [];
  const recovery = { timeoutMs: patience.recovery, pollMs: patience.poll };
  let written = 0;

  const look: Trial['look'] = async () => {
    const began = performance.now();
    const view = await system.observe(cluster, ctx);
    return { view, ms: Math.round(performance.now() - began) };
  };
  const until: Trial['until'] = (isMet) => waitUntil(async () => isMet((await look()).view), recovery, ctx);
  const at = (node: NodeId) => {
    const spec = nodeSpec(cluster, node);
    return { spec, on: host(spec), launch: system.launch(cluster, node) };
  };
  const status = (node: NodeId, by: EffectContext): Promise<HostStatus> => {
    const { on, launch } = at(node);
    return on.lifecycle.status(launch, by);
  };
  const signal = async (node: NodeId, name: 'KILL' | 'STOP'): Promise<void> => {
    const found = await status(node, ctx);
    if (found.kind !== 'running') throw new Unfit(`could not find the process of ${node} on its host`);
    undoLater(`resume or restart ${node}`, async (by) => {
      await bringBack(node, by);
    });
    await signalNode(at(node).on, found.pid, name, ctx);
  };
  const bringBack: Trial['bringBack'] = async (node, by = ctx) => {
    const { spec, on, launch } = at(node);
    const found = await on.lifecycle.status(launch, by);
    if (found.kind === 'running') await signalNode(on, found.pid, 'CONT', by);
    else await on.lifecycle.start(launch, by);
    if (!system.attach || (await offersOf(system, cluster, by)).attaches !== true) return false;
    const observe = async () => findNode(await system.observe(cluster, by), node);
    const seen = await poll(observe, (view) => view?.reachable.kind === 'known', recovery, by);
    const told = await system.attach(cluster, spec.group, [node], by);
    return (
      told.some((t) => t.node === node) &&
      seen !== undefined &&
      valueOf(seen.role) === 'primary' &&
      !whyUnhealthy(seen)
    );
  };
  const requireDown: Trial['requireDown'] = async (node) => {
    if ((await status(node, ctx)).kind === 'stopped') return;
    throw new Unfit(
      `${node} was restarted externally after the test killed it`,
      'Disable automatic restarts of the service during this test (for systemd, set Restart=no).',
    );
  };
  const undoLater: Trial['undoLater'] = (what, run) => void undos.push({ what, run });

  return {
    ...tested,
    ctx,
    look,
    until,
    undoLater,
    offers: () => offersOf(system, cluster, ctx),

    async whole(id = groupsIn(cluster)[0]) {
      let seen = '';
      let found: Whole | undefined;
      await until((view) => {
        const group = view.groups.find((g) => g.id === id);
        const [primary, ...others] = group?.primaries ?? [];
        const epoch = group && valueOf(group.epoch);
        seen = nodesOf(view)
          .flatMap((n) => whyUnhealthy(n) ?? whyNotInSync(n) ?? [])
          .map((o) => o.observed)
          .join('; ');
        if (!group || primary === undefined || others.length > 0)
          seen ||= 'the group does not have exactly one primary';
        else if (epoch === undefined) seen ||= 'the epoch (leadership term) is unknown';
        else if (seen === '') found = { group, primary, epoch, spare: () => spareOf(group) };
        return found !== undefined;
      });
      if (found) return found;
      throw new Unfit(seen);
    },

    freeze: (node) => signal(node, 'STOP'),
    async kill(node) {
      await signal(node, 'KILL');
      const isStopped = async (): Promise<boolean> => (await status(node, ctx)).kind === 'stopped';
      await waitUntil(isStopped, { ...recovery, pollMs: 20 }, ctx);
      await requireDown(node);
    },
    bringBack,
    requireDown,

    async write(group) {
      const client = system.probe?.connect(cluster, { name: 'adapter-test', group });
      if (!client) throw new Unfit(`${system.name} does not support the write probe`, '');
      try {
        const attempt = async () => {
          const key = { runId: ctx.runId, writer: 0, seq: ++written };
          return { key, ...(await client.write(key, patience.look)) };
        };
        const outcome = await poll(attempt, ({ kind }) => kind === 'acknowledged', recovery, ctx);
        if (outcome.kind !== 'acknowledged') throw writesUnacknowledged(outcome.reason);
        return outcome.key;
      } finally {
        await client.close();
      }
    },

    async has({ writer, seq }) {
      for await (const key of system.probe?.readBack(cluster, ctx.runId) ?? [])
        if (key.writer === writer && key.seq === seq) return true;
      return false;
    },

    /** The newest first, also when nobody waits for the checks any more. @returns what could not be put back */
    async undoAll() {
      const by = { ...ctx, signal: new AbortController().signal };
      const failed: string[] = [];
      for (let undo = undos.pop(); undo; undo = undos.pop()) {
        const { what, run } = undo;
        await run(by).catch((error: unknown) => failed.push(`could not ${what}: ${messageOf(error)}`));
      }
      return failed;
    },
  };
}

function spareOf({ nodes }: GroupView): NodeId {
  const replicas = nodes.filter((n) => !whyNotReplica(n));
  const spare = replicas.findLast((n) => n.stop.verdict === 'pass');
  if (spare) return spare.id;
  const why = replicas.map((n) => n.stop.evidence)[0] ?? 'the group has no replica';
  throw new Unfit(
    `no replica can be stopped safely: ${why}`,
    'Run the test on a cluster that tolerates the loss of one node, such as a three-node cluster.',
  );
}
