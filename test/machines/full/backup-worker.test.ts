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
import type { Sample, ScenarioContext } from '../../../lab/scenario/run.js';
import { postponeRetry } from '../../support/postpone-retry.js';
import { behindRouters, bypassHaproxy } from '../routers.js';
import { runLog, upgradePostgres } from '../upgrade.js';

async function expectSuccess(state: RunState, clients: Clients | undefined): Promise<void> {
  const timeline = runLog(state);
  expect(outcomeOf(state), timeline).toBe('completed');
  // If the backup worker could not finish, the reason follows the second worker ID.
  expect(timeline).toMatch(/Backup worker \d+@\S+ .* \d+@\S+$/m);
  expect(
    state.timeline.filter(({ kind }) => kind === 'failure'),
    timeline,
  ).toEqual([]);
  expect(state.writes?.lost).toBe(0);
  expect(state.switchovers[0]?.clientsWaitedMs, timeline).toBeGreaterThan(750);
  const account = await clients?.finish();
  if (!account) throw new Error('there were no clients');
  console.log(describeClientReport(account));
  expect(unexpectedErrors(account), timeline).toEqual([]);
  expect(account.lost).toBe(0);
}

describe.each([
  { how: 'is killed', at: 'during' },
  { how: 'freezes beyond its heartbeat timeout', at: 'suspended' },
  { how: "freezes but resumes before Temporal's retry", at: 'frozen' },
] as const)('R-SAGA-1, R-ROUTE-2: one of two workers $how while clients are paused', ({ at }) => {
  const fault = { activity: 'settlePrimary', node: 'n1', nth: 1, step: 'promote', at };
  const during = async (context: ScenarioContext<Sample>): Promise<void> => {
    const pid = await postponeRetry(context);
    if (at === 'suspended') process.kill(pid, 'SIGCONT');
  };
  const steps = { faults: [fault], workers: 2, during };

  it('the backup worker promotes the candidate over SSH and resumes the clients', async () => {
    let clients: Clients | undefined;
    await upgradePostgres({
      ...steps,
      before: async (sample) => {
        const cluster = await behindRouters(sample);
        await bypassHaproxy();
        clients = await startClients(lightLoad);
        return cluster;
      },
      after: (_context, { state }) => expectSuccess(state, clients),
    }).finally(() => clients?.leave());
  });

  it('the backup worker also takes over under Patroni and restores its configuration', () =>
    runPatroniScenario({
      ...steps,
      after: async ({ sample }, { state }) => {
        await expectSuccess(state, sample.clients);
        await untilCleanedUp(sample);
      },
    }));
});
