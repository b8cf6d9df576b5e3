import { createHash } from 'node:crypto';
import { act, observeTrain } from '../../../activities/train/activities.js';
import type { ClusterSpec } from '../../../core/spec.js';
import {
  whyTrainRejects,
  recordRequest,
  applyTrainControl,
  type TrainControl,
  type TrainControlInput,
} from '../../../core/train/controls.js';
import { decide } from '../../../core/train/decide/next.js';
import { trainDocuments } from '../../../core/train/fleet.js';
import {
  type ActionOutcome,
  newTrain,
  packFor,
  applyDecision,
  recordOutcome,
  type TrainAction,
  type TrainState,
} from '../../../core/train/state.js';
import { day, hour, minute, second } from './chance.js';
import type { Documents } from './documents.js';
import { createJudge } from './judge.js';
import { simulatedDeps, unavailable } from './dependencies.js';
import { faultOccurs, InvariantViolation, countEvent, withWorker, type World } from './world.js';

/** The size limit for the state of a train with 300 clusters, excluding the documents. */
const maxStateBytes = 160 * 1024;

const throughJson = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

/**
 * Simulates one execution of the train workflow, using the real decision and action code. Instead of polling
 * every ten seconds, it polls within ten seconds of each observable change, and at random other times.
 *
 * @param onDecision runs after each decision
 */
export function startSimulatedTrain(world: World, id: string, first: Documents, onDecision: () => void) {
  const { clock, dice, sabotage } = world;
  const digests = new Map<string, string>();
  const digest = (text: string): string => {
    const found = digests.get(text) ?? createHash('sha256').update(text).digest('hex');
    digests.set(text, found);
    return found;
  };
  const packs: (readonly ClusterSpec[])[] = [];
  const packed = ({ spec, clusters }: Documents) =>
    throughJson(trainDocuments(spec, clusters, { digest, pack: (some) => String(packs.push(some) - 1) }));
  let state: TrainState = newTrain(packed(first), id, new Date(clock.now).toISOString());
  let documents = first;
  const judge = createJudge(world, id, first);
  const actor = { judge, packs, train: () => state };
  const looking = simulatedDeps(world, actor);
  const life = { isOver: false, turns: 0, looksAt: Infinity, isDeciding: false };

  function lookIn(ms: number): void {
    const at = clock.now + Math.max(0, ms);
    if (life.isOver || life.looksAt <= at) return;
    life.looksAt = at;
    clock.at(at, () => withWorker(world, () => (life.looksAt === at ? watch() : undefined)));
  }

  async function watch(): Promise<void> {
    life.looksAt = Infinity;
    if (life.isOver || life.isDeciding) return;
    if (++life.turns >= 100 && state.underway.length === 0) continueAsNew();
    const [revision, outcomes, at] = [state.wanted.revision, state.outcomes.length, clock.now];
    const look = await observeTrain(looking, state);
    const made = (sabotage.decide ?? decide)(state, look, at, digest);
    const decision = made && dice.chance(0.05) ? throughJson(made) : made;
    const take = (): void => {
      life.isDeciding = false;
      if (life.isOver) return;
      if (state.wanted.revision !== revision || state.outcomes.length !== outcomes) {
        countEvent(world, 'decision overtaken');
        lookIn(0);
        return;
      }
      judge.decided(look, decision, at);
      if (decision) {
        if (decision.progress.halt?.number !== state.progress.halt?.number) countEvent(world, 'halt');
        (sabotage.takeDecision ?? applyDecision)(state, decision);
        countEvent(world, 'decision');
        for (const action of decision.actions) dispatch(action);
        onDecision();
      }
      if (!state.progress.isOver) {
        scheduleNextPoll(clock.now > at);
        return;
      }
      life.isOver = true;
      judge.closed(state);
      continueAsNew();
      countEvent(world, `train ${state.progress.status}`);
    };
    if (!decision || !faultOccurs(world, 'workers die with a decision', 0.001)) {
      take();
      return;
    }
    life.isDeciding = true;
    world.back.workers = clock.now + dice.between(minute, dice.oneOf([hour, 2 * day]));
    withWorker(world, take);
  }

  function scheduleNextPoll(isOld: boolean): void {
    const { waits, outbox, status, metrics } = state.progress;
    const times = [...waits.flatMap((w) => w.until ?? []), ...outbox.map((m) => m.nextAt)].map(Date.parse);
    const isSoon =
      isOld ||
      waits.some((w) => w.kind === 'unknown') ||
      Object.values(metrics).some((m) => m.verdict === 'bad' && !m.hasHalted);
    const next =
      Math.min(...times.filter((time) => time > clock.now)) - clock.now + dice.between(0, 10 * second);
    lookIn(Math.min(next, dice.between(second, isSoon ? 5 * minute : status === 'running' ? hour : day)));
  }

  function continueAsNew(): void {
    const { spec, fleet, packs: kept, ...rest } = state;
    const text = JSON.stringify(rest);
    if (text.length > maxStateBytes)
      throw new InvariantViolation('bounded', `the state has ${text.length} bytes`);
    world.met['most bytes'] = Math.max(world.met['most bytes'] ?? 0, text.length);
    state = { ...(JSON.parse(text) as typeof rest), spec, fleet, packs: kept };
    life.turns = 0;
    countEvent(world, 'continue-as-new');
  }

  function dispatch(action: TrainAction): void {
    const input = { runId: id, action, spec: state.spec, pack: packFor(state, action) };
    const answer = (outcome: ActionOutcome): void => {
      countEvent(world, `${action.kind}: ${outcome.kind}`);
      judge.answered(action, outcome);
      recordOutcome(state, action, outcome);
      lookIn(second);
      if (outcome.kind === 'unknown') clock.after(2 * minute, () => lookIn(0));
    };
    const attempt = (number: number, ms: number): void => {
      const queued = faultOccurs(world, 'task lies in the queue', 0.004)
        ? dice.between(0, dice.oneOf([2 * minute, 5 * hour]))
        : 0;
      clock.after(ms + queued, () => withWorker(world, () => (life.isOver ? undefined : work(number))));
    };
    const work = async (number: number): Promise<void> => {
      const outcome = await (sabotage.act ?? act)(simulatedDeps(world, actor, action), input).catch(
        (error: unknown) => {
          if (error !== unavailable) throw error;
        },
      );
      const isLost = outcome && faultOccurs(world, 'answer lost', 0.01);
      if (isLost && dice.chance(0.1))
        world.back.workers = clock.now + dice.between(minute, dice.oneOf([hour, 3 * day]));
      if (outcome && !isLost) answer(outcome);
      else if (number === 4) answer({ kind: 'unknown', why: unavailable.message });
      else attempt(number + 1, (isLost ? 5 * second : 0) + 2 ** (number - 1) * second);
    };
    countEvent(world, 'action');
    attempt(1, dice.between(20, 900));
  }

  lookIn(0);
  return {
    judge,
    lookIn,
    /** Returns the state that `train status` shows. */
    shown: (): TrainState => state,
    documents: (): Documents => documents,
    isOver: (): boolean => life.isOver,
    terminate: (): void => void (life.isOver = true),
    ask(action: TrainControl, given: TrainControlInput = {}, written?: Documents): void {
      const input = { by: 'ann', reason: 'as agreed', ...given, documents: written && packed(written) };
      if (life.isOver || whyTrainRejects(state, action, input) !== undefined) {
        countEvent(world, `${action} refused`);
        return;
      }
      const at = new Date(clock.now).toISOString();
      judge.asked(
        action,
        given.cluster === undefined ? (state.progress.approval?.clusters ?? []) : [given.cluster],
        written,
      );
      recordRequest(state, action, input, at, true, applyTrainControl(state, action, input, at));
      documents = written ?? documents;
      countEvent(world, action);
      lookIn(dice.between(0, second));
    },
  };
}
export type Execution = ReturnType<typeof startSimulatedTrain>;
