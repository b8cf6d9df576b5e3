import { describe, expect, it } from 'vitest';
import { outcomeOf, type RunState } from '../../../core/index.js';
import {
  type Clients,
  describeClientReport,
  unexpectedErrors,
  lightLoad,
  startClients,
} from '../../../lab/patroni/clients.js';
import { untilCleanedUp } from '../../../lab/patroni/cluster.js';
import { runPatroniScenario } from '../../../lab/scenario/patroni.js';
import { behindRouters, leadStraight } from '../routers.js';
import { toldOf, upgradePostgres } from '../upgrade.js';

/** On a busy machine Temporal's next attempt may come first. Each run must be sound; one of three must be a takeover. */
async function untilTakenOver(run: () => Promise<{ readonly state: RunState }>): Promise<void> {
  let told = '';
  // If the backup worker could not finish, the reason follows the second worker ID.
  const taken = /Backup worker \d+@\S+ .* \d+@\S+$/m;
  for (let runs = 0; runs < 3 && !taken.test(told); runs++) told = toldOf((await run()).state);
  expect(told).toMatch(taken);
}

async function expectSound(state: RunState, clients: Clients | undefined): Promise<void> {
  const told = toldOf(state);
  expect(outcomeOf(state), told).toBe('completed');
  expect(state.writes?.lost).toBe(0);
  expect(state.switchovers[0]?.clientsWaitedMs, told).toBeGreaterThan(750);
  const account = await clients?.finish();
  if (!account) throw new Error('there were no clients');
  console.log(describeClientReport(account));
  expect(unexpectedErrors(account), told).toEqual([]);
  expect(account.lost).toBe(0);
}

describe.each([
  { how: 'is killed', at: 'during' },
  { how: 'is frozen, and wakes up later', at: 'frozen' },
] as const)('R-SAGA-1, R-ROUTE-2: one of two workers $how while clients are held', ({ at }) => {
  const fault = { activity: 'settlePrimary', node: 'n1', nth: 1, step: 'promote', at };
  const steps = { faults: [fault], workers: 2 };

  it('over ssh the other one promotes, and the clients go on', () =>
    untilTakenOver(() => {
      let clients: Clients | undefined;
      return upgradePostgres({
        ...steps,
        before: async (sample) => {
          const cluster = await behindRouters(sample);
          await leadStraight();
          clients = await startClients(lightLoad);
          return cluster;
        },
        after: (_context, { state }) => expectSound(state, clients),
      }).finally(() => clients?.leave());
    }));

  it('under Patroni as well, which is left as it was', () =>
    untilTakenOver(() =>
      runPatroniScenario({
        ...steps,
        after: async ({ sample }, { state }) => {
          await expectSound(state, sample.clients);
          await untilCleanedUp(sample);
        },
      }),
    ));
});
