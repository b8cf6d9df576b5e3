import { expect } from 'vitest';
import type { RollgateClient } from '../../client/index.js';
import {
  type ClusterSpec,
  currentFailure,
  migrationIn,
  outcomeOf,
  type RunState,
  awaitedApproval,
} from '../../core/index.js';
import { StorageMigrationSpec } from '../../core/spec.js';
import { type MajorPair, passwords } from '../../lab/machines/major-pair.js';
import { runSql } from '../../lab/machines/majors.js';
import { machineOf } from '../../lab/machines/postgres-cluster.js';
import { type Clients, lightLoad, startClients } from '../../lab/patroni/clients.js';
import { createPatroniPair, type PatroniPair } from '../../lab/patroni/major-pair.js';
import { shop } from '../../lab/postgres/shop.js';
import {
  runOn,
  type ScenarioContext,
  type ScenarioResult,
  type ScenarioSteps,
  type ScenarioSetup,
} from '../../lab/scenario/run.js';
import { toldOf } from './upgrade.js';

export const inputOf = ({ cluster, destination }: MajorPair) => ({
  cluster,
  destination,
  migration: StorageMigrationSpec.parse({
    name: 'm',
    source: cluster.name,
    destination: destination.name,
    copy: { from: 'standby' },
    observe: { for: '1s' },
    probe: { writers: 2, interval: '50ms' },
  }),
});

type Steps<S extends MajorPair> = ScenarioSteps<S> & {
  /** With a worker, before the run is started. */
  readonly first?: (client: RollgateClient, sample: S) => Promise<void>;
};

/** 14 → 18, from a standby. */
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
        return client.startMigration(inputOf(sample));
      },
    },
    steps,
  );
}

/** To two new nodes, while clients write and read through PgBouncer and HAProxy. */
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

/** A run that waits for a person with a failure will not get there. */
export async function reach(
  context: ScenarioContext<MajorPair>,
  what: string,
  holds: (state: RunState) => boolean,
): Promise<RunState> {
  const state = await context.until(what, (s) => holds(s) || s.status.kind === 'blocked');
  expect(holds(state), `${what}; ${JSON.stringify(currentFailure(state))}\n${toldOf(state)}`).toBe(true);
  return state;
}

export const asked = (context: ScenarioContext<MajorPair>, step: string): Promise<RunState> =>
  reach(context, `it asks for ${step}`, (s) => awaitedApproval(s)?.step === step);

export async function approve(
  context: ScenarioContext<MajorPair>,
  ...steps: readonly string[]
): Promise<void> {
  for (const step of steps) {
    const { plan } = await asked(context, step);
    await context.handle.approve({ by: 'the test', step, planHash: plan?.hash });
  }
}

/** The new cluster is whole and of 18, with `leader` as its primary. */
export async function expectAccepted(
  destination: ClusterSpec,
  state: RunState,
  leader = 'n5',
): Promise<void> {
  console.log(toldOf(state));
  expect([outcomeOf(state), migrationIn(state)?.phase], toldOf(state)).toEqual(['completed', 'accepted']);
  expect(state).toMatchObject({ leftUndone: [], writes: { lost: 0 } });
  const ask =
    "SELECT current_setting('server_version'), count(*) FROM pg_stat_replication WHERE state = 'streaming'";
  for (const { id } of destination.nodes)
    expect(await runSql(machineOf(id), 'app', ask), id).toBe(
      `18.4|${id === leader ? destination.nodes.length - 1 : 0}`,
    );
}
