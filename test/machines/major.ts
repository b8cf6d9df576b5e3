import { expect } from 'vitest';
import type { RollgateClient } from '../../client/index.js';
import {
  type ClusterSpec,
  currentFailure,
  outcomeOf,
  type RunState,
  awaitedApproval,
} from '../../core/index.js';
import { migrationIn } from '../../core/kinds/major-upgrade/types.js';
import { StorageMigrationSpec } from '../../core/kinds/major-upgrade/spec.js';
import { type MajorPair, passwords } from '../../lab/machines/major-pair.js';
import { runSql } from '../../lab/machines/majors.js';
import { machineOf } from '../../lab/machines/postgres-cluster.js';
import { type Clients, lightLoad, startClients } from '../../lab/patroni/clients.js';
import { createPatroniPair, type PatroniPair } from '../../lab/patroni/major-pair.js';
import { shop } from '../../lab/postgres/shop.js';
import {
  runOn,
  type Sample,
  type ScenarioContext,
  type ScenarioResult,
  type ScenarioSteps,
  type ScenarioSetup,
} from '../../lab/scenario/run.js';
import { runLog } from './upgrade.js';

/* Helpers that run and verify major upgrades on the lab hosts. */

export const migrationInput = ({ cluster, destination }: MajorPair) => ({
  cluster,
  destination,
  migration: StorageMigrationSpec.parse({
    name: 'm',
    source: cluster.name,
    destination: destination.name,
    copy: { from: 'standby' },
    // On a busy host, the default limit would cancel the cutover.
    cutover: { maxWritePause: '10s' },
    observe: { for: '1s' },
    probe: { writers: 2, interval: '50ms' },
  }),
});

type Steps<S extends MajorPair> = ScenarioSteps<S> & {
  /** Runs after the worker has started and before the run starts. */
  readonly first?: (client: RollgateClient, sample: S) => Promise<void>;
};

/** Upgrades PostgreSQL 14 to 18 from a standby. */
export function upgradeMajor<S extends MajorPair>(
  make: ScenarioSetup<S>['make'],
  steps: Steps<S>,
): Promise<ScenarioResult> {
  let sample: S;
  return runOn(
    {
      env: passwords,
      make: async (where) => (sample = await make(where)),
      async start(client) {
        await steps.first?.(client, sample);
        return client.startMigration(migrationInput(sample));
      },
    },
    steps,
  );
}

/** Upgrades onto two new Patroni nodes while clients write and read through PgBouncer and HAProxy. */
export async function upgradeUnderPatroni(
  steps: (clients: () => Clients) => Omit<Steps<PatroniPair>, 'before'>,
): Promise<ScenarioResult> {
  let clients: Clients | undefined;
  try {
    return await upgradeMajor((where) => createPatroniPair({ ...where, newNodes: 2, content: shop(1000) }), {
      before: async ({ cluster }) => {
        clients = await startClients({ ...lightLoad, pauseMs: 100 });
        return cluster;
      },
      ...steps(() => clients ?? expect.fail('there are no clients yet')),
    });
  } finally {
    await clients?.leave();
  }
}

/** Waits until the run state satisfies `predicate`. Fails immediately if the run is blocked first. */
export async function waitForState(
  context: ScenarioContext<Sample>,
  description: string,
  predicate: (state: RunState) => boolean,
): Promise<RunState> {
  const state = await context.until(description, (s) => predicate(s) || s.status.kind === 'blocked');
  expect(predicate(state), `${description}; ${JSON.stringify(currentFailure(state))}\n${runLog(state)}`).toBe(
    true,
  );
  return state;
}

export const waitForApproval = (context: ScenarioContext<Sample>, step: string): Promise<RunState> =>
  waitForState(context, `it asks for ${step}`, (s) => awaitedApproval(s)?.step === step);

export async function approve(context: ScenarioContext<Sample>, ...steps: readonly string[]): Promise<void> {
  for (const step of steps) {
    const { plan } = await waitForApproval(context, step);
    await context.handle.approve({ by: 'the test', step, planHash: plan?.hash });
  }
}

/** Expects a finalized upgrade: every target node runs 18, and all replicas stream from `leader`. */
export async function expectAccepted(
  destination: ClusterSpec,
  state: RunState,
  leader = 'n5',
): Promise<void> {
  console.log(runLog(state));
  expect([outcomeOf(state), migrationIn(state)?.phase], runLog(state)).toEqual(['completed', 'accepted']);
  expect(state).toMatchObject({ leftUndone: [], writes: { lost: 0 } });
  const query =
    "SELECT current_setting('server_version'), count(*) FROM pg_stat_replication WHERE state = 'streaming'";
  for (const { id } of destination.nodes)
    expect(await runSql(machineOf(id), 'app', query), id).toBe(
      `18.4|${id === leader ? destination.nodes.length - 1 : 0}`,
    );
}
