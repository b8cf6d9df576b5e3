import { setTimeout as delay } from 'node:timers/promises';
import { type ControlInput, failedWith, isOver, type RunState, waitsFor } from '../../core/index.js';
import type { Sample, ScenarioContext } from '../../lab/scenario/run.js';
import type { MortalTemporal } from '../support/mortal-temporal.js';
import { type Mishap, mostRefusals, type RandomRun } from './generate.js';
import type { Interventions } from './judge.js';

/** Each status query costs the worker a workflow task, so the status is polled less often than the nodes. */
const statusIntervalMs = 1000;

/** Real servers and workers take about as many times longer than models. */
const slower = 20;

/** What differs between the real systems that random runs are made on. */
export interface Servers {
  /** The node IDs that the indexes of a fault refer to. */
  readonly nodes: readonly string[];
  /** How many there have been on the nodes. */
  effects(): Promise<number>;
  /** @param later does something when the time of the mishap is over */
  suffer(
    mishap: Extract<Mishap, { node: number }>,
    node: string,
    later: (happens: () => unknown) => void,
  ): Promise<void>;
  /** What an operator does when a run is refused after one that was terminated. */
  bringUp?(): Promise<unknown>;
}

/** What goes wrong, at its time, and what an operator does about it. */
export class World {
  terminated = false;
  readonly #injected: Interventions['injected'][number][] = [];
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
  /** What was done to the hosts before the run. */
  #before: number | undefined;
  /** Of the last `isOver`: each question costs a worker a task. */
  #state: RunState | undefined;

  constructor(
    private readonly context: ScenarioContext<Sample>,
    plan: RandomRun,
    private readonly temporal: MortalTemporal,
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
    const isRefused = this.terminated && failedWith(state)?.code === 'PLAN_REFUSED';
    if (isRefused && ++this.#refusals <= mostRefusals) {
      await this.servers.bringUp?.();
      await delay(1000);
      await succeeds(() => this.context.startAgain());
      this.#state = undefined;
      return false;
    }
    await Promise.all(this.#pending);
    return true;
  }

  async goOn(): Promise<void> {
    const all = await this.servers.effects();
    this.#before ??= all;
    const effects = all - this.#before;
    // What goes wrong before the plan would only have it refused.
    while (this.#isPlanned && (this.#left[0]?.before ?? Infinity) <= effects) {
      const mishap = this.#left.shift();
      if (mishap) await this.#happen(mishap);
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
    if (waitsFor(state)) await this.#ask('approve', { planHash: plan?.hash });
    else if (status.kind === 'paused') await this.#ask('resume');
    else if (status.kind === 'blocked' && failedWith(state)?.code !== 'NO_PRIMARY') {
      this.#tries++;
      await delay(1000);
      if (this.#tries < 5) this.#retries++;
      await this.#ask(this.#tries < 5 ? 'retry' : this.#tries < 8 ? 'rollback' : 'abort');
    }
  }

  /** A request that does not fit any more is refused, which is as good. */
  async #ask(
    what: 'approve' | 'resume' | 'retry' | 'rollback' | 'abort' | 'pause',
    input: ControlInput = {},
  ): Promise<void> {
    await this.context.handle[what](input).catch(() => undefined);
  }

  async #happen(mishap: Mishap): Promise<void> {
    const { worker, cluster } = this.context;
    const at = new Date().toISOString();
    this.#injected.push({ ...mishap, at });
    console.error(`${at} injected ${JSON.stringify(mishap)}`);
    switch (mishap.kind) {
      case 'lost-reply':
      case 'killed-worker':
        worker.kill();
        return;
      case 'frozen-worker': {
        const pid = worker.pids.at(-1) ?? 0;
        process.kill(pid, 'SIGSTOP');
        // Another mishap may have killed it.
        this.#later(mishap.ms, () =>
          succeeds(() => Promise.resolve().then(() => process.kill(pid, 'SIGCONT'))),
        );
        return;
      }
      case 'killed-temporal':
        await this.temporal.lose(mishap.ms * slower);
        return;
      case 'terminated':
        this.terminated = true;
        this.#isPlanned = false;
        await this.temporal.terminate(cluster.name);
        await succeeds(() => this.context.startAgain());
        return;
      case 'operator':
        await this.#ask(mishap.asks);
        return;
      case 'killed-node':
      case 'frozen-node':
      case 'cut-off':
      case 'full-disk':
      case 'restart-by-hand':
      case 'moved-by-hand':
        await this.servers.suffer(mishap, this.servers.nodes[mishap.node] ?? '', (happens) => {
          if ('ms' in mishap) this.#later(mishap.ms, happens);
        });
    }
  }

  #later(ms: number, happens: () => unknown): void {
    const pending = delay(ms * slower).then(happens);
    this.#pending.add(pending);
  }
}

export const succeeds = (body: () => Promise<unknown>): Promise<boolean> =>
  body().then(
    () => true,
    () => false,
  );
