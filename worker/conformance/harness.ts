import { readCapabilities } from '../../activities/plan-facts.js';
import { whyNotInSync, whyNotReplica, whyUnhealthy } from '../../core/gates/checks.js';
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
  known,
  messageOf,
  type NodeId,
  nodesOf,
  nodeSpec,
  type Observed,
  type OfferedCapabilities,
  type ProbeKey,
  unknown,
  valueOf,
} from '../../core/index.js';
import { poll, waitUntil } from '../../adapters/util/poll.js';
import { signalNode } from './signal-node.js';

interface Timeouts {
  /** The limit for one observation, read or write, even if nodes are down. */
  readonly requestMs: number;
  /** The limit for a node to recover or for a write to be replicated. */
  readonly recoveryMs: number;
  readonly pollMs: number;
}

export interface HarnessOptions {
  readonly cluster: ClusterSpec;
  readonly system: DataSystem;
  readonly host: HostLookup;
  readonly timeouts: Timeouts;
  /** Names of the acknowledged risks, as passed to `--accept`. */
  readonly accept?: readonly string[] | undefined;
  /** Called with a description of each disruptive action before the action starts. */
  readonly announce: (line: string) => void;
}

/** Methods throw {@link PreconditionError} if the cluster is not in the state that they need. */
export interface Harness extends HarnessOptions {
  readonly ctx: EffectContext;
  /** The polling limits for a node to stop or recover. */
  readonly recovery: { readonly timeoutMs: number; readonly pollMs: number };
  capabilities(): Promise<OfferedCapabilities>;
  /** Queries every node once. `ms` is the duration of the observation. */
  observe(): Promise<{ readonly view: ClusterView; readonly ms: number }>;
  /** Waits until every node is serving and in sync, and returns the given group (by default, the first). */
  waitHealthy(group?: GroupId): Promise<HealthyGroup>;
  /** Polls the cluster until the condition is met. Returns false after `timeouts.recoveryMs`. */
  until(isMet: (view: ClusterView) => boolean | Promise<boolean>): Promise<boolean>;
  /** Sends SIGSTOP to all processes of a node, and registers an undo action. */
  freeze(node: NodeId): Promise<void>;
  /** Sends SIGKILL to all processes of a node, and registers an undo action. */
  kill(node: NodeId): Promise<void>;
  /**
   * Resumes or starts a node, and reattaches it to the primary if the system requires that. This is
   * idempotent.
   * @returns Whether the node was acting as a second primary before it was reattached.
   */
  restoreNode(node: NodeId, callCtx?: EffectContext): Promise<{ wasSecondPrimary: boolean }>;
  /** Throws if a killed node is running again, for example because systemd restarted it. */
  requireDown(node: NodeId): Promise<void>;
  /**
   * Registers an idempotent undo action, which runs after the current check. Call this before making the
   * change.
   */
  addUndo(description: string, run: (ctx: EffectContext) => Promise<unknown>): void;
  /** Writes to the given group (by default, the first), retrying until a write is acknowledged. */
  write(group?: GroupId): Promise<ProbeKey>;
  canRead(key: ProbeKey): Promise<boolean>;
}

export interface HealthyGroup {
  readonly group: GroupView;
  readonly primary: NodeId;
  readonly epoch: number;
  /** Returns a replica that can be stopped without affecting clients, or throws if there is none. */
  requireSpareReplica(): NodeId;
}

/**
 * Indicates that the cluster does not meet a check's preconditions. The adapter is not necessarily at fault.
 */
export class PreconditionError extends Error {
  override readonly name = 'PreconditionError';
  constructor(
    message: string,
    readonly remedy = 'Make sure that all nodes are running and healthy, then run the test again.',
  ) {
    super(message);
  }
}

export const writesUnacknowledged = (reason: string): PreconditionError =>
  new PreconditionError(
    `writes are not being acknowledged: ${reason}`,
    'Check that the cluster accepts writes, then run the test again.',
  );

interface Undo {
  readonly description: string;
  readonly run: (ctx: EffectContext) => Promise<unknown>;
}

export function createHarness(
  options: HarnessOptions,
  ctx: EffectContext,
): Harness & { undoAll(): Promise<string[]> } {
  const { cluster, system, host, timeouts } = options;
  const undos: Undo[] = [];
  const recovery = { timeoutMs: timeouts.recoveryMs, pollMs: timeouts.pollMs };
  let written = 0;

  const observe: Harness['observe'] = async () => {
    const startedAt = performance.now();
    const view = await system.observe(cluster, ctx);
    return { view, ms: Math.round(performance.now() - startedAt) };
  };
  const until: Harness['until'] = (isMet) =>
    waitUntil(async () => isMet((await observe()).view), recovery, ctx);
  const locate = (node: NodeId) => {
    const spec = nodeSpec(cluster, node);
    return { spec, nodeHost: host(spec), launch: system.launch(cluster, node) };
  };
  const status = (node: NodeId, callCtx: EffectContext): Promise<HostStatus> => {
    const { nodeHost, launch } = locate(node);
    return nodeHost.lifecycle.status(launch, callCtx);
  };
  const signal = async (node: NodeId, name: 'KILL' | 'STOP'): Promise<void> => {
    const state = await status(node, ctx);
    if (state.kind !== 'running')
      throw new PreconditionError(`could not find the process of ${node} on its host`);
    addUndo(`resume or restart ${node}`, (callCtx) => restoreNode(node, callCtx));
    await signalNode(locate(node).nodeHost, state.pid, name, ctx);
  };
  const restoreNode: Harness['restoreNode'] = async (node, callCtx = ctx) => {
    const { spec, nodeHost, launch } = locate(node);
    const state = await nodeHost.lifecycle.status(launch, callCtx);
    // A frozen process counts as running. SIGCONT has no effect on a process that is not frozen.
    if (state.kind === 'running') await signalNode(nodeHost, state.pid, 'CONT', callCtx);
    else await nodeHost.lifecycle.start(launch, callCtx);
    // Only systems whose replicas do not find the primary automatically need to attach them.
    if (!system.attach || (await readCapabilities(system, cluster, callCtx)).attaches !== true)
      return { wasSecondPrimary: false };
    const observeNode = async () => findNode(await system.observe(cluster, callCtx), node);
    // Read the role first, because attaching turns a second primary into a replica.
    const beforeAttach = await poll(observeNode, (n) => n?.reachable.kind === 'known', recovery, callCtx);
    const attached = await system.attach(cluster, spec.group, [node], callCtx);
    const wasSecondPrimary =
      attached.some((t) => t.node === node) &&
      beforeAttach !== undefined &&
      valueOf(beforeAttach.role) === 'primary' &&
      !whyUnhealthy(beforeAttach);
    return { wasSecondPrimary };
  };
  const requireDown: Harness['requireDown'] = async (node) => {
    if ((await status(node, ctx)).kind === 'stopped') return;
    throw new PreconditionError(
      `${node} was restarted externally after the test killed it`,
      'Disable automatic restarts of the service during this test (for systemd, set Restart=no).',
    );
  };
  const addUndo: Harness['addUndo'] = (description, run) => void undos.push({ description, run });

  return {
    ...options,
    ctx,
    recovery,
    observe,
    until,
    addUndo,
    capabilities: () => readCapabilities(system, cluster, ctx),

    async waitHealthy(id = groupsIn(cluster)[0]) {
      const check = async () => healthyGroupIn((await observe()).view, id);
      const group = await poll(check, ({ kind }) => kind === 'known', recovery, ctx);
      if (group.kind === 'unknown') throw new PreconditionError(group.reason);
      return group.value;
    },

    freeze: (node) => signal(node, 'STOP'),
    async kill(node) {
      await signal(node, 'KILL');
      const isStopped = async (): Promise<boolean> => (await status(node, ctx)).kind === 'stopped';
      await waitUntil(isStopped, { ...recovery, pollMs: 20 }, ctx);
      await requireDown(node);
    },
    restoreNode,
    requireDown,

    async write(group) {
      const client = system.probe?.connect(cluster, { name: 'adapter-test', group });
      if (!client) throw new PreconditionError(`${system.name} does not support the write probe`, '');
      try {
        const attempt = async () => {
          // Each attempt uses a new key, because an unacknowledged write may still have been applied.
          const key = { runId: ctx.runId, writer: 0, seq: ++written };
          return { key, ...(await client.write(key, timeouts.requestMs)) };
        };
        const outcome = await poll(attempt, ({ kind }) => kind === 'acknowledged', recovery, ctx);
        if (outcome.kind !== 'acknowledged') throw writesUnacknowledged(outcome.reason);
        return outcome.key;
      } finally {
        await client.close();
      }
    },

    async canRead({ writer, seq }) {
      for await (const key of system.probe?.readBack(cluster, ctx.runId) ?? [])
        if (key.writer === writer && key.seq === seq) return true;
      return false;
    },

    /**
     * Runs the undo actions in reverse order, even after cancellation, and returns a message for each
     * failure.
     */
    async undoAll() {
      const callCtx = { ...ctx, signal: new AbortController().signal };
      const failed: string[] = [];
      for (let undo = undos.pop(); undo; undo = undos.pop()) {
        const { description, run } = undo;
        await run(callCtx).catch((error: unknown) =>
          failed.push(`could not ${description}: ${messageOf(error)}`),
        );
      }
      return failed;
    },
  };
}

function healthyGroupIn(view: ClusterView, id: GroupId | undefined): Observed<HealthyGroup> {
  const problems = nodesOf(view).flatMap((n) => whyUnhealthy(n) ?? whyNotInSync(n) ?? []);
  if (problems.length > 0) return unknown(problems.map((p) => p.observed).join('; '));
  const group = view.groups.find((g) => g.id === id);
  const [primary, ...others] = group?.primaries ?? [];
  if (!group || primary === undefined || others.length > 0)
    return unknown('the group does not have exactly one primary');
  const epoch = valueOf(group.epoch);
  if (epoch === undefined) return unknown('the epoch (leadership term) is unknown');
  return known({ group, primary, epoch, requireSpareReplica: () => pickSpareReplica(group) });
}

function pickSpareReplica({ nodes }: GroupView): NodeId {
  const replicas = nodes.filter((n) => !whyNotReplica(n));
  const spare = replicas.findLast((n) => n.stop.verdict === 'pass');
  if (spare) return spare.id;
  const reason = replicas.map((n) => n.stop.evidence)[0] ?? 'the group has no replica';
  throw new PreconditionError(
    `no replica can be stopped safely: ${reason}`,
    'Run the test on a cluster that tolerates the loss of one node, such as a three-node cluster.',
  );
}
