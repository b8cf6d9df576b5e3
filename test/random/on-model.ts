import { setTimeout as delay } from 'node:timers/promises';
import { type ControlInput, type RunState } from '../../core/index.js';
import { currentFailure, outcomeOf, awaitedApproval } from '../../core/run/status.js';
import { canStart, storageAt, withoutData } from '../fakes/model-disks.js';
import { forgetPrimary } from '../fakes/model-roles.js';
import { Model, type ModelNode } from '../fakes/model.js';
import { loseWorker } from '../fakes/temporal/execution.js';
import type { Harness, TestRun } from '../saga/workflows/harness.js';
import { mayBeRefused, type InjectedFault, maxRefusals, type RandomRun } from './generate.js';

/**
 * The longest tolerated write outage while no fault affects a node. Allows for retries and frozen workers.
 */
const maxOutageMs = 5000;
/** The timeout of a run, per group. */
const timeoutPerGroupMs = 60_000;

export interface Options {
  /** Whether nodes reject operations with a superseded fencing token. */
  readonly tokens?: boolean;
  /** Whether observations verify that the responding server is the one on the node's host. */
  readonly compares?: boolean;
  /** Returns true to abandon the run. */
  readonly isEnough?: () => boolean;
  /** Receives the outcome, or `refused`. */
  readonly onEnd?: (end: string) => void;
}

/** Executes a random run on an in-memory model, and returns the invariant violations. */
export async function runOnModel(
  harness: Harness,
  plan: RandomRun,
  options: Options = {},
): Promise<string[]> {
  if (plan.kind === 'major') throw new Error('major upgrades run only on real servers');
  const { model, add, rebuild } = createModel(plan, options);
  const clients = clientsOf(model, plan.commits === 'nobody' ? 0 : 1);
  const world = new World(model, plan);
  model.onEffect = async (effect) => {
    clients.write();
    const [what, node = ''] = effect.split(' ');
    // If there is no primary, the node is a candidate whose promotion may already have been requested.
    if (what === 'stop' && model.primaryAround(node) && model.node(node).routed)
      clients.found.push(`${node} is stopped while clients use it`);
    if (what === 'stop' && !model.node(node).silent && (model.leading?.leads.get(node) ?? 0) > 0)
      clients.found.push(`${node} is stopped while it leads other groups`);
    await world.beforeEffect();
  };
  model.afterEffect = () => {
    if (model.transfers) elect(model);
    clients.write();
    // Repairing a switchover can require stopping a second node in the same group.
    const out = model.nodes.filter(
      (n) => (n.ours && !n.running) || (!n.routed && !model.disks.empty.has(n.id)),
    );
    if (!world.terminated && (plan.transfers ? out.length : new Set(out.map((n) => n.group)).size) > 1)
      clients.found.push(`${out.map((n) => n.id).join(' and ')} are out at the same time`);
    world.afterEffect();
  };
  const timer = setInterval(() => clients.write(world.down === 0), 3);
  const { approvals, onFailure } = plan;
  const timeouts = { gate: '5s', drain: '5s', start: '2s', rejoin: '5s', switchover: '5s' };
  const fields = { approvals: { before: approvals }, onFailure, timeouts };
  const starts = {
    upgrade: () => harness.start(model, fields),
    growth: () => harness.grow(model, { ...fields, add, rebuild, catchUp: '2s' }),
    restart: () => harness.maintain(model, { ...fields, switchBack: true }),
    storage: () => harness.changeStorage(model, { ...fields, acceptance: true }),
  };
  await world.begin(starts[plan.kind]);
  // Stop at the first violation.
  const isOver = (): boolean => clients.found.length > 0 || options.isEnough?.() === true;
  const state = await operate(world, timeoutPerGroupMs * model.groups.length, isOver);
  clearInterval(timer);
  if (!state && isOver()) {
    await world.run.handle.terminate();
    return [...new Set(clients.found)];
  }
  await world.settled();
  const found = [
    ...clients.found,
    ...(state ? checkFinalState(model, state, world.terminated) : [await describeStuckRun(world.run)]),
  ];
  const refusals = state?.plan?.refusals.map((r) => r.code) ?? [];
  if (refusals.length > 0 && !mayBeRefused(plan, world.terminated))
    found.push(`the plan is refused: ${refusals.join(', ')}`);
  if (state) options.onEnd?.(refusals.length > 0 ? 'refused' : outcomeOf(state));
  clients.write();
  for (const { group, acknowledged } of clients.ofGroups) {
    const log = new Set(primariesOf(model, group)[0]?.log);
    const lost = acknowledged.filter((n) => !log.has(n));
    if (lost.length > 0)
      found.push(`${lost.length} of ${acknowledged.length} acknowledged writes of ${group} are lost`);
  }
  return [...new Set(found)];
}

/** Builds the initial cluster, and resolves the indexes of the nodes to add and rebuild to their IDs. */
function createModel(plan: RandomRun, options: Options): { model: Model; add: string[]; rebuild: string[] } {
  const model = new Model('1.0', 'abcdefghij'.slice(0, plan.nodes).split(''), {
    groups: plan.groups,
    transfers: plan.transfers !== undefined,
    handsOver: plan.transfers?.handsOver === true,
    ...(plan.transfers?.attaches === true && { attaches: 'replica' }),
  });
  const [add = [], rebuild = []] = [plan.add, plan.rebuild].map((some) =>
    some.map((i) => model.nodes[i]?.id ?? ''),
  );
  withoutData(model, add);
  if (options.tokens === false) model.tokens = undefined;
  if (options.compares === false) model.comparesHosts = false;
  if (plan.swapped) {
    model.hosts.set('b', 'c');
    model.hosts.set('c', 'b');
  }
  return { model, add, rebuild };
}

const primariesOf = (model: Model, group: string): ModelNode[] =>
  model.nodes.filter((n) => n.group === group && n.running && n.role === 'primary');

/** Simulates clients that write to every primary, and records split brain and long outages. */
function clientsOf(model: Model, standbys: number) {
  const ofGroups = model.groups.map((group) => ({
    group,
    acknowledged: [] as number[],
    waitedMs: 0,
  }));
  const found: string[] = [];
  let n = 0;
  let lastWriteAt = performance.now();
  return {
    ofGroups,
    found,
    write(couldServe = false): void {
      // The run shares this event loop, so a long pause between two writes is the host's delay, not the run's.
      const elapsedMs = Math.min(20, performance.now() - lastWriteAt);
      lastWriteAt = performance.now();
      for (const own of ofGroups) {
        const by = model.write(n, standbys, own.group);
        if (by.length > 1) found.push(`${by.join(' and ')} acknowledge writes at the same time`);
        own.waitedMs = by.length > 0 || !couldServe ? 0 : own.waitedMs + elapsedMs;
        if (by.length > 0) own.acknowledged.push(n);
        if (own.waitedMs > maxOutageMs)
          found.push(`no node in ${own.group} accepts writes for ${maxOutageMs} ms`);
      }
      n++;
    },
  };
}

/** Acts as the operator until the run finishes. Returns `undefined` after a violation or timeout. */
async function operate(
  world: World,
  timeoutMs: number,
  isWrong: () => boolean,
): Promise<RunState | undefined> {
  const began = performance.now();
  let [tries, refusals] = [0, 0];
  while (performance.now() - began < timeoutMs && !isWrong()) {
    const { run } = world;
    const state = await run.status();
    if (run !== world.run) continue;
    if (outcomeOf(state) !== 'running') {
      // Retry as a CI pipeline would, because most causes of a refusal are transient.
      const isRefused = world.terminated && currentFailure(state)?.code === 'PLAN_REFUSED';
      if (!isRefused || ++refusals > maxRefusals) return run.result();
      await delay(50);
      world.bringUp();
      await world.startAgain();
      continue;
    }
    const { plan, status } = state;
    if (awaitedApproval(state)) await sendControl(run, 'approve', { planHash: plan?.hash });
    else if (status.kind === 'paused') await sendControl(run, 'resume');
    else if (status.kind === 'blocked' && currentFailure(state)?.code !== 'NO_PRIMARY') {
      tries++;
      world.putBack();
      await delay(30);
      await sendControl(run, tries < 6 ? 'retry' : tries < 10 ? 'rollback' : 'abort');
    }
    await delay(5);
  }
  return undefined;
}

async function describeStuckRun(run: TestRun): Promise<string> {
  const { status, timeline } = await run.status();
  const last = timeline.slice(-8).map((e) => e.text);
  return `the run does not end: ${JSON.stringify(status)}; ${last.join('; ')}`;
}

/** Sends a control request. The run may have moved on, so a rejection is ignored. */
const sendControl = (run: TestRun, name: string, input?: ControlInput): Promise<unknown> =>
  run.update(name, input).catch(() => undefined);

function checkFinalState(model: Model, state: RunState, terminated: boolean): string[] {
  const found: string[] = [];
  for (const group of model.groups) {
    const { length } = primariesOf(model, group);
    if (length !== 1) found.push(`${length} primaries of ${group} at the end`);
  }
  if (state.leftUndone.length > 0) return found;
  const outcome = outcomeOf(state);
  const isSettled = outcome === 'completed' || outcome === 'rolled-back';
  // The second storage remains if the run was neither finalized nor rolled back.
  if (state.borrowed.some((b) => b.kind !== 'storage' || isSettled))
    found.push(`borrowed at the end: ${state.borrowed.map((b) => b.id).join(', ')}`);
  for (const n of model.nodes) {
    const wrongResult = isSettled ? whyWrongResult(model, n, state, terminated) : undefined;
    if (wrongResult !== undefined) found.push(`${n.id} ${wrongResult}`);
    if (model.disks.empty.has(n.id) && outcome !== 'completed') continue;
    // In a system without fencing, the operator must start the nodes that a terminated run stopped.
    if (terminated && model.transfers && n.ours && !isSettled) continue;
    const reason = whyOutOfService(model, n, terminated);
    if (reason !== undefined) found.push(`${n.id} ${reason}`);
  }
  return found;
}

function whyOutOfService(model: Model, node: ModelNode, terminated: boolean): string | undefined {
  const primary = model.primaryAround(node.id);
  if (model.disks.joining.has(node.id)) return 'has half joined';
  if (!node.running) return 'is left down';
  if (node.guard) return 'has a guard still';
  if (!node.routed && !terminated) return 'is out of client routing';
  if (model.leading?.barred.has(node.id) === true && !terminated) return 'may not lead';
  return node === primary || node.upstream === primary?.id
    ? undefined
    : `follows ${node.upstream ?? 'no node'}`;
}

/** Checks a node after the run completed or rolled back. A terminated run may have left changes of its own. */
function whyWrongResult(
  model: Model,
  node: ModelNode,
  state: RunState,
  terminated: boolean,
): string | undefined {
  const isCompleted = outcomeOf(state) === 'completed';
  if (state.kind === 'RollingUpgrade' && !terminated && node.version !== (isCompleted ? '1.1' : '1.0'))
    return `runs ${node.version}`;
  const wasStarted = startedExternally.has(node) || model.effects.includes(`start ${node.id} 1.0`);
  if (state.kind === 'Maintenance' && isCompleted && !wasStarted) return 'was not restarted';
  const { serves, other } = storageAt(model, node.id);
  const isPartial = other !== undefined || (isCompleted ? serves !== 'new' : serves !== 'old' && !terminated);
  return state.kind === 'StorageChange' && isPartial
    ? `is on its ${serves} storage, the other is ${other ?? 'gone'}`
    : undefined;
}

/** Injects the planned faults into the model, and performs the operator's manual repairs. */
class World {
  terminated = false;
  #run: TestRun | undefined;
  #start: () => Promise<TestRun> = () => Promise.reject(new Error('it has not begun'));
  /** The number of nodes that are unavailable because of a fault. */
  down = 0;
  #effects = 0;
  #loseReply = false;
  readonly #left;
  readonly #pending: Promise<unknown>[] = [];

  constructor(
    private readonly model: Model,
    plan: RandomRun,
  ) {
    this.#left = [...plan.mishaps];
  }

  get run(): TestRun {
    if (!this.#run) throw new Error('it has not begun');
    return this.#run;
  }

  async begin(start: () => Promise<TestRun>): Promise<void> {
    this.#start = start;
    this.#run = await start();
  }

  /** Restores routing to the nodes that a terminated run drained, as the operator must. */
  putBack(): void {
    if (!this.terminated) return;
    // The terminated run's last operation may have finished after the next run was planned.
    this.bringUp();
    for (const n of this.model.nodes) n.routed ||= n.running;
  }

  /** Starts the nodes that rollgate stopped. Without fencing, no guard tells a new run to do this. */
  bringUp(): void {
    const { model } = this;
    if (!model.transfers) return;
    for (const n of model.nodes) {
      if (n.ours) start(model, n);
      if (n.running && n.role === 'replica') n.upstream = model.primaryAround(n.id)?.id ?? n.upstream;
    }
  }

  async startAgain(): Promise<void> {
    this.#run = await this.#start();
  }

  async beforeEffect(): Promise<void> {
    const now = this.#effects++;
    while ((this.#left[0]?.before ?? Infinity) <= now) {
      const fault = this.#left.shift();
      if (fault) await this.#happen(fault);
    }
  }

  afterEffect(): void {
    if (!this.#loseReply) return;
    this.#loseReply = false;
    throw new Error('the reply is lost');
  }

  async settled(): Promise<void> {
    await Promise.all(this.#pending);
  }

  async #happen(fault: InjectedFault): Promise<void> {
    switch (fault.kind) {
      case 'lost-reply':
        this.#loseReply = true;
        return;
      case 'killed-worker':
      case 'killed-temporal':
        loseWorker();
        return new Promise(() => undefined);
      case 'frozen-worker': {
        loseWorker();
        const asleep = delay(fault.ms);
        // Allow the resumed worker time to finish its operation.
        this.#pending.push(asleep.then(() => delay(20)));
        return asleep;
      }
      case 'killed-node':
      case 'full-disk': {
        const node = this.#node(fault.node);
        if (!node.running) return;
        [node.running, node.killed, node.frozen] = [false, true, undefined];
        this.#later(fault.ms, () => {
          start(this.model, node);
        });
        return;
      }
      case 'frozen-node':
      case 'cut-off': {
        const node = this.#node(fault.node);
        if (!node.running || node.silent) return;
        node.silent = true;
        if (fault.kind === 'frozen-node') node.frozen = 'frozen';
        this.#later(fault.ms, () => {
          if (node.frozen === 'asked') node.running = false;
          [node.silent, node.frozen] = [false, undefined];
        });
        return;
      }
      case 'terminated':
        // The first operation can happen before the start call returns.
        if (!this.#run) return;
        this.terminated = true;
        await this.run.handle.terminate();
        await this.startAgain();
        return;
      case 'restart-by-hand':
        start(this.model, this.#node(fault.node));
        return;
      case 'moved-by-hand':
        this.#move(this.#node(fault.node));
        return;
      case 'operator':
        // Do not await the request, because it may itself wait for the current operation.
        if (this.#run) void sendControl(this.#run, fault.asks);
    }
  }

  /** Ends a node fault after `ms`. Until then, a write outage is not a violation. */
  #later(ms: number, happens: () => void): void {
    this.down++;
    this.#pending.push(
      delay(ms).then(() => {
        this.down--;
        happens();
      }),
    );
  }

  #node(index: number): ModelNode {
    return this.model.nodes[index] ?? this.model.node('a');
  }

  /** Performs a clean manual switchover, in which the new primary receives all writes first. */
  #move(to: ModelNode): void {
    const { model } = this;
    const primary = model.primaryAround(to.id);
    const isThere = to.running && to.role === 'replica' && to.upstream === primary?.id && !to.guard;
    if (!primary || !isThere || model.around(to.id).some((n) => n.guard)) return;
    to.log = primary.log;
    [primary.role, to.role] = ['replica', 'primary'];
    to.epoch = model.nextEpoch(to.group);
    for (const n of model.around(to.id)) n.upstream = n === to ? undefined : to.id;
  }
}

/**
 * Elects a successor for a stopped primary, as a system without fencing does. This is needed when a manual
 * switchover promotes a node just before rollgate stops it.
 */
function elect(model: Model): void {
  for (const old of model.nodes.filter((n) => n.role === 'primary' && !n.running && n.ours)) {
    const candidate = model
      .around(old.id)
      .find((n) => n.role === 'replica' && n.running && n.log.length === old.log.length);
    if (!candidate) continue;
    [old.role, candidate.role] = ['replica', 'primary'];
    model.nextEpoch(candidate.group);
    for (const n of model.around(old.id)) n.upstream = n === candidate ? undefined : candidate.id;
  }
}

const startedExternally = new WeakSet<ModelNode>();

/** Starts a node in the role that its data dictates, as a service manager or an operator would. */
function start(model: Model, node: ModelNode): void {
  if (node.running || !canStart(model, node.id)) return;
  startedExternally.add(node);
  if (node.guard) node.role = 'replica';
  [node.running, node.killed, node.version] = [true, false, node.installed];
  // If rollgate did not stop the node, the operator is assumed to attach it.
  if (node.ours) forgetPrimary(model, node);
}
