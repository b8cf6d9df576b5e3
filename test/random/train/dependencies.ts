import type { TrainDeps } from '../../../activities/train/activities.js';
import type { RunInput } from '../../../core/kinds/rolling-upgrade/types.js';
import type { Plan } from '../../../core/index.js';
import { calendarOf } from '../../../core/schedule/calendar.js';
import type { ClusterSpec } from '../../../core/spec.js';
import type { Train, TrainAction } from '../../../core/train/state.js';
import { second } from './chance.js';
import type { Judge } from './judge.js';
import { planOf, reconsider, observeSimulatedRun, startRun } from './runs.js';
import { faultOccurs, type Cluster, countEvent, type World } from './world.js';

const { signal } = new AbortController();

interface Actor {
  readonly judge: Judge;
  readonly train: () => Train;
  readonly packs: readonly (readonly ClusterSpec[])[];
}

/** Returns the train's activity dependencies in the simulated world, for one poll or one action attempt. */
export function simulatedDeps(world: World, { judge, train, packs }: Actor, action?: TrainAction): TrainDeps {
  const { clock, back } = world;
  const clusterOf = (name: string) => world.clusters.get(name) as Cluster;
  const doing = action as TrainAction;
  const temporal = <T>(answer: () => T): Promise<T> =>
    clock.now < back.temporal || faultOccurs(world, 'call fails', 0.002)
      ? Promise.reject(unavailable)
      : Promise.resolve(answer());
  return {
    signal,
    token: clock.now,
    now: () => clock.now,
    redact: (text) => text,
    unpack: (pack) => packs[Number(pack)] ?? [],
    metric: ({ name }) => Promise.resolve(world.metrics.get(name) ?? { verdict: 'fine', observed: '1' }),
    notify(_to, message) {
      judge.notifies(doing, train(), message);
      countEvent(world, clock.now < back.receivers ? 'message not delivered' : `message ${message.kind}`);
      return clock.now < back.receivers ? Promise.reject(unavailable) : Promise.resolve();
    },
    plan(input) {
      const {
        cluster: { name },
        upgrade: { to },
      } = input as RunInput;
      const cluster = clusterOf(name);
      const kind = planOf(cluster, to);
      if (kind === 'done') judge.foundDone(name);
      const plan = {
        kind,
        nodes: [{ from: `17.${cluster.minor}`, to }],
        steps: [],
        refusals: kind === 'refused' ? [{ code: 'NO_QUORUM', message: 'a node is gone' }] : [],
        windows: cluster.isRisky ? [{ name: 'asynchronous-replication' }] : [],
      };
      return Promise.resolve(plan as unknown as Plan);
    },
    runs: {
      look: (ask, mark) => temporal(() => observeSimulatedRun(world, clusterOf(ask.cluster), ask, mark)),
      start(input, mark) {
        const { cluster: document, upgrade } = input as RunInput;
        const cluster = clusterOf(document.name);
        const calendars = [calendarOf(upgrade), calendarOf(document)];
        const judgeRun = judge.starts(doing, train(), cluster.name, calendars);
        const arrive = (): string | undefined => {
          const run = startRun(world, cluster, upgrade.to, calendars, mark);
          if (run) judgeRun(run);
          return run?.id;
        };
        if (faultOccurs(world, 'another run starts after the check', 0.004))
          startRun(world, cluster, upgrade.to, []);
        if (!faultOccurs(world, 'start arrives after its error', 0.004)) return temporal(arrive);
        // Temporal becomes unavailable while the request is in flight.
        back.temporal = Math.max(back.temporal, clock.now + world.dice.oneOf([0, 40 * second]));
        clock.after(world.dice.between(0, 900), arrive);
        return Promise.reject(unavailable);
      },
      async steer(name, runId, control, input) {
        const isLost = faultOccurs(world, 'Temporal is lost at a request', 0.03);
        const lose = (): void => void (back.temporal = Math.max(back.temporal, clock.now + 40 * second));
        // The outage starts either before or after the request arrives.
        if (isLost && world.dice.chance(0.5)) lose();
        await temporal(() => {
          const run = clusterOf(name).runs.find((each) => each.id === runId && !each.end);
          if (!run) return;
          judge.steers(doing, train(), run, control, input);
          countEvent(world, `train says ${control}`);
          const { owner = 'a person', calendars } = input;
          if (control === 'pause')
            Object.assign(run, { heldBy: train().id, isOverruled: false }).pauses.add(owner);
          if (control === 'resume') run.pauses.delete(owner);
          if (control === 'resume' && run.pauses.size > 0)
            countEvent(world, "a person's pause outlasts the train's");
          if (calendars) run.calendars = [calendars.run, calendars.cluster];
          reconsider(world, run);
        });
        if (!isLost) return;
        lose();
        throw unavailable;
      },
    },
  };
}

export const unavailable = new Error('it does not answer');
