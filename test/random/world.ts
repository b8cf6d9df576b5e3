import { setTimeout as delay } from 'node:timers/promises';
import {
  type ControlInput,
  currentFailure,
  isOver,
  type RunState,
  awaitedApproval,
} from '../../core/index.js';
import type { Sample, ScenarioContext } from '../../lab/scenario/run.js';
import type { DedicatedTemporal } from '../support/dedicated-temporal.js';
import { type InjectedFault, maxRefusals, type RandomRun } from './generate.js';
import type { Interventions } from './judge.js';

/** Each status query costs the worker a workflow task, so the status is polled less often than the nodes. */
const statusIntervalMs = 1000;

/** Scales fault durations, because real servers and workers are about this much slower than models. */
const timeScale = 20;

/** The system-specific operations of a random run on real servers. */
export interface Servers {
  /** The node IDs that the indexes of a fault refer to. */
  readonly nodes: readonly string[];
  /** Returns the number of operations performed on the nodes so far. */
  effects(): Promise<number>;
  /**
   * Injects a fault into a node.
   * @param later schedules a callback for the end of the fault. A fault with a duration has missed unless it calls this.
   */
  suffer(
    fault: Extract<InjectedFault, { node: number }>,
    node: string,
    later: (happens: () => unknown) => void,
  ): Promise<void>;
  /** Performs the operator's repairs when a plan is refused after a terminated run. */
  bringUp?(): Promise<unknown>;
}

type FaultRecord = InjectedFault & { at: string; missed: boolean };

/** Injects the planned faults into a run on real servers, and responds as an operator would. */
export class World {
  terminated = false;
  readonly #injected: FaultRecord[] = [];
  #retries = 0;
  #loggedUntil = '';
  #queriedAt = -Infinity;
  #isPlanned = false;
  /** The most switchovers that any plan of this run contained. */
  plannedSwitchovers = 0;
  readonly #left;
  readonly #pending = new Set<Promise<unknown>>();
  #tries = 0;
  #refusals = 0;
  /** The number of operations performed on the hosts before the run. */
  #before: number | undefined;
  /** The state from the last `isOver` call, cached because each query costs a workflow task. */
  #state: RunState | undefined;

  constructor(
    private readonly context: ScenarioContext<Sample>,
    private readonly plan: RandomRun,
    private readonly temporal: DedicatedTemporal,
    private readonly servers: Servers,
  ) {
    this.#left = [...plan.mishaps];
  }

  get interventions(): Interventions {
    return { injected: this.#injected, retries: this.#retries };
  }

  async isOver(): Promise<boolean> {
    this.#state = undefined;
    if (performance.now() - this.#queriedAt < statusIntervalMs) return false;
    const state = (this.#state = await this.#status());
    this.#queriedAt = performance.now();
    this.#log(state);
    this.#isPlanned = state?.plan?.kind === 'possible';
    const switchovers =
      state?.plan?.steps.filter(({ action }) => ['switchover', 'return'].includes(action.kind)) ?? [];
    this.plannedSwitchovers = Math.max(this.plannedSwitchovers, switchovers.length);
    if (!state || !isOver(state)) return false;
    const isRefused = this.terminated && currentFailure(state)?.code === 'PLAN_REFUSED';
    if (isRefused && ++this.#refusals <= maxRefusals) {
      await this.servers.bringUp?.();
      await delay(1000);
      await succeeds(() => this.context.startAgain());
      this.#state = undefined;
      return false;
    }
    await Promise.all(this.#pending);
    console.error(`the run ended after ${(await this.servers.effects()) - (this.#before ?? 0)} operations`);
    return true;
  }

  async goOn(): Promise<void> {
    const all = await this.servers.effects();
    this.#before ??= all;
    const effects = all - this.#before;
    // An in-place upgrade stops all nodes, so a fault that missed waits until its node has started again.
    if (this.#isPlanned && this.plan.variant === 'in-place')
      for (const fault of this.#injected) if (fault.missed) await this.#strikeNode(fault);
    // A fault injected before planning would only cause the plan to be refused.
    while (this.#isPlanned && (this.#left[0]?.before ?? Infinity) <= effects) {
      const fault = this.#left.shift();
      if (fault) await this.#happen(fault);
      this.#state = undefined;
    }
    await this.#operate(this.#state);
  }

  /** Vitest prints this output only if the test fails. */
  #log(state: RunState | undefined): void {
    const events = state?.timeline.filter(({ at }) => at > this.#loggedUntil) ?? [];
    if (events.length > 0)
      console.error(
        events.map(({ at, kind, node = '', text }) => `${at} ${kind} ${node} ${text}`).join('\n'),
      );
    this.#loggedUntil = events.at(-1)?.at ?? this.#loggedUntil;
  }

  async #status(): Promise<RunState | undefined> {
    return this.context.handle.status().catch(() => undefined);
  }

  async #operate(state: RunState | undefined): Promise<void> {
    if (!state) return;
    const { plan, status } = state;
    if (awaitedApproval(state)) await this.#ask('approve', { planHash: plan?.hash });
    else if (status.kind === 'paused') await this.#ask('resume');
    else if (status.kind === 'blocked' && currentFailure(state)?.code !== 'NO_PRIMARY') {
      this.#tries++;
      await delay(1000);
      if (this.#tries < 5) this.#retries++;
      await this.#ask(this.#tries < 5 ? 'retry' : this.#tries < 8 ? 'rollback' : 'abort');
    }
  }

  /** Sends a control request. The run may have moved on, so a rejection only returns false. */
  #ask(
    what: 'approve' | 'resume' | 'retry' | 'rollback' | 'abort' | 'pause',
    input: ControlInput = {},
  ): Promise<boolean> {
    return succeeds(() => this.context.handle[what](input));
  }

  async #happen(fault: InjectedFault): Promise<void> {
    const { worker, cluster } = this.context;
    const at = new Date().toISOString();
    const record = { ...fault, at, missed: false };
    this.#injected.push(record);
    console.error(`${at} injected ${JSON.stringify(fault)}`);
    switch (fault.kind) {
      case 'lost-reply':
      case 'killed-worker':
        worker.kill();
        return;
      case 'frozen-worker': {
        const pid = worker.pids.at(-1) ?? 0;
        process.kill(pid, 'SIGSTOP');
        // Another fault may have killed the worker.
        this.#later(fault.ms, () =>
          succeeds(() => Promise.resolve().then(() => process.kill(pid, 'SIGCONT'))),
        );
        return;
      }
      case 'killed-temporal':
        await this.temporal.lose(fault.ms * timeScale);
        return;
      case 'terminated':
        this.terminated = true;
        this.#isPlanned = false;
        await this.temporal.terminate(cluster.name);
        await succeeds(() => this.context.startAgain());
        return;
      case 'operator':
        record.missed = !(await this.#ask(fault.asks));
        return;
      case 'killed-node':
      case 'frozen-node':
      case 'cut-off':
      case 'full-disk':
      case 'restart-by-hand':
      case 'moved-by-hand':
        await this.#strikeNode(record);
    }
  }

  async #strikeNode(fault: FaultRecord): Promise<void> {
    if (!('node' in fault)) return;
    fault.at = new Date().toISOString();
    fault.missed = 'ms' in fault;
    await this.servers.suffer(fault, this.servers.nodes[fault.node] ?? '', (happens) => {
      fault.missed = false;
      if ('ms' in fault) this.#later(fault.ms, happens);
    });
  }

  #later(ms: number, happens: () => unknown): void {
    const pending = delay(ms * timeScale).then(happens);
    this.#pending.add(pending);
  }
}

export const succeeds = (body: () => Promise<unknown>): Promise<boolean> =>
  body().then(
    () => true,
    () => false,
  );

export const countCalls = (context: ScenarioContext<Sample>, activities: readonly string[]): number =>
  context.calls().filter(({ activity }) => activities.includes(activity)).length;
