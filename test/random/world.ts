import { setTimeout as delay } from 'node:timers/promises';
import {
  type ControlInput,
  failedWith,
  isOver,
  outcomeOf,
  type RunState,
  waitsFor,
} from '../../core/index.js';
import type { Sample, ScenarioContext } from '../../lab/scenario/run.js';
import type { MortalTemporal } from '../support/mortal-temporal.js';
import { mayBeRefused, type Mishap, mostRefusals, type RandomRun } from './generate.js';

/** Real servers and workers take about as many times longer than models. */
const slower = 20;

/** What differs between the real systems that random runs are made on. */
export interface Servers {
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

/** What holds at the end of every random run on real servers. @returns what should never happen and did, in words */
export function judgeEnd(plan: RandomRun, state: RunState, terminated: boolean): string[] {
  const found = new Set<string>();
  const refusals = state.plan?.refusals.map((r) => `${r.code} (${r.message})`) ?? [];
  if (refusals.length > 0 && !mayBeRefused(plan, terminated))
    found.add(`the plan is refused: ${refusals.join(', ')}`);
  const { writes, borrowed, leftUndone } = state;
  if (writes && writes.lost > 0)
    found.add(`${writes.lost} of ${writes.acknowledged} acknowledged writes are lost`);
  const why = (failedWith(state) ?? state.cause)?.message ?? '';
  process.stderr.write(`  ${outcomeOf(state)}, ${writes?.acknowledged ?? 0} writes ${why}\n`);
  // A second storage outlasts a run that has neither accepted it nor gone back.
  const isSettled = ['completed', 'rolled-back'].includes(outcomeOf(state));
  if (borrowed.some((b) => b.kind !== 'storage' || isSettled) && leftUndone.length === 0)
    found.add(`borrowed: ${borrowed.map((b) => b.id).join(', ')}`);
  if (outcomeOf(state) === 'running') found.add('the run does not end');
  return [...found];
}

/** What goes wrong, at its time, and what an operator does about it. */
export class World {
  terminated = false;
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

  async isOver(): Promise<boolean> {
    const state = (this.#state = await this.#status());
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
    const isPlanned = this.#state?.plan?.kind === 'possible';
    while (isPlanned && (this.#left[0]?.before ?? Infinity) <= effects) {
      const mishap = this.#left.shift();
      if (mishap) await this.#happen(mishap);
      this.#state = undefined;
    }
    await this.#operate(this.#state);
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
        await this.servers.suffer(mishap, cluster.nodes[mishap.node]?.id ?? '', (happens) => {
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
