import { Client, type ClientConfig } from 'pg';
import { awaitedApproval, type Outcome, type Side } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { createLocalHost } from '../../../adapters/hosts/local/host.js';
import { type SampleCluster, sampleContext, sampleLaunch } from '../../postgres/sample-cluster.js';
import { type MigrationSample, type MigrationScenario, runMigrationScenario } from '../migration.js';
import type { ScenarioContext, ScenarioResult } from '../run.js';
import { type CrashExpectation, crashScenario, type CrashScenario, type Expect } from './scenario.js';

/** Returns the crash scenarios (see `scenario.ts`) for PostgreSQL major upgrades. */
export const migrationCrashes = (): Record<string, CrashScenario> =>
  Object.fromEntries(
    Object.entries(crashes).map(([name, { scenario, ...end }]) => [name, judgedMigration(end, scenario)]),
  );

/** The expected final state of a major upgrade, regardless of injected faults. */
export interface MigrationEnd extends Partial<CrashExpectation> {
  readonly outcome: Outcome;
  /** The number of completed cutovers and rollbacks. */
  readonly switches: number;
  /** The cluster that accepts the application's logins at the end. */
  readonly open: Side;
  /** The scenario destroys the target cluster. */
  readonly lost?: true;
}

/** Returns a crash scenario that runs a major upgrade and verifies its final state. */
export const judgedMigration = (end: MigrationEnd, scenario: MigrationScenario): CrashScenario =>
  crashScenario<MigrationSample>(
    { title: 'a migration', activities: [], ...end },
    {
      run: (steps) => runMigrationScenario({ ...scenario, ...steps }),
      judge: (expect, context, result) => judge(end, expect, context, result),
      // Without the target, the value of a sequence that belongs to no column cannot be recovered.
      leftUndone: end.lost ? ['shop.receipt'] : [],
    },
  );

const crashes: Readonly<Record<string, MigrationEnd & { readonly scenario: MigrationScenario }>> = {
  migration: {
    title: 'a major upgrade that is cut over, rolled back, cut over again and finalized',
    activities: [
      'holdData',
      'releaseData',
      'createScratch',
      'prepareMigration',
      'startProbe',
      'exportSource',
      'createSchema',
      'copyRanges',
      'finishSchema',
      'makeCut',
      'releaseCut',
      'startStream',
      'borrowSetting',
      'fenceSide',
      'openSide',
      'stopStream',
      'giveBackSetting',
      'acceptMigration',
      'stopProbe',
      'dropScratch',
      'writeReport',
    ],
    scenario: {
      migration: { observe: { for: '1s', acceptance: true } },
      during: async ({ until, handle }) => {
        const decide = async (step: string) => {
          const { plan } = await until(`${step} waits`, (s) => awaitedApproval(s)?.step === step);
          return { by: 'the test', step, planHash: plan?.hash };
        };
        await decide('accept');
        await handle.rollback({ by: 'the test', reason: 'to cut back' });
        await handle.approve(await decide('cutover/2'));
        await handle.approve(await decide('accept'));
      },
    },
    outcome: 'completed',
    switches: 3,
    open: 'destination',
  },
  'migration-discarded': {
    title: 'a major upgrade that is discarded after a long transaction delays fencing',
    activities: ['unfenceSide', 'discardMigration'],
    scenario: {
      migration: { cutover: { approval: true, maxWritePause: '10s' }, timeouts: { switchover: '2s' } },
      during: async ({ until, handle, sample }) => {
        const { plan } = await until('the cutover waits', (s) => awaitedApproval(s)?.step === 'cutover');
        const release = await holdWriteTransaction(sample.pair.source);
        try {
          await handle.approve({ by: 'the test', planHash: plan?.hash });
          const { failure } = (await until('the run is blocked', (s) => s.status.kind === 'blocked')).status;
          if (failure?.code !== 'FENCE_LATE')
            throw new Error(`expected FENCE_LATE, but the run is blocked by: ${failure?.message}`);
        } finally {
          await release();
        }
        await handle.rollback({ by: 'the test' });
      },
    },
    outcome: 'rolled-back',
    switches: 0,
    open: 'source',
  },
  'migration-from-standby': {
    title: 'a major upgrade from 14 that creates its target from a standby',
    activities: [
      ...(['prepareMigration', 'followSource', 'promoteStandby', 'upgradeStandby'] as const),
      ...([
        'startDestination',
        'checkIndexes',
        'gatherStatistics',
        'addReplicas',
        'acceptMigration',
      ] as const),
    ],
    scenario: { sample: { from: 'standby', version: '14.23', destinationNodes: 2 } },
    outcome: 'completed',
    switches: 1,
    open: 'destination',
  },
  'migration-survivor': {
    title: 'a major upgrade whose target is permanently lost after the cutover',
    activities: ['openSurvivor'],
    scenario: {
      migration: { observe: { for: '1s', acceptance: true } },
      during: async ({ until, handle, sample }) => {
        await until('the acceptance waits', (s) => awaitedApproval(s)?.step === 'accept');
        // Use IDs that the source's sequence has not issued.
        await insertCustomers(sample.pair.destination, 5);
        await loseDestination(sample);
        await handle.rollback({ by: 'the test', reason: 'it is gone' });
        await until('the run is blocked by the lost target', (s) => s.status.kind === 'blocked');
        await handle.skip({ by: 'the test', reason: 'its disks are gone' });
      },
    },
    outcome: 'rolled-back',
    switches: 1,
    open: 'source',
    lost: true,
  },
};

/** Inserts rows with generated IDs. If the sequence is behind, the insert violates the primary key. */
async function insertCustomers(sample: SampleCluster, count: number): Promise<void> {
  const client = await connect(sample);
  try {
    await client.query("INSERT INTO shop.customer (name) SELECT 'new ' || i FROM generate_series(1, $1) i", [
      count,
    ]);
  } finally {
    await client.end();
  }
}

/** Kills the target cluster's only node, which is not restarted. */
async function loseDestination({ pair }: MigrationSample): Promise<void> {
  const [node] = pair.destination.cluster.nodes;
  if (!node) return;
  const host = createLocalHost();
  const status = await host(node).lifecycle.status(sampleLaunch(node), sampleContext);
  if (status.kind === 'running') process.kill(status.pid, 'SIGKILL');
}

/**
 * Keep a write transaction open until the returned function is called. The session uses the application's role, because a
 * session of `settings.user` would block the cutover before the fence is attempted.
 */
async function holdWriteTransaction(sample: SampleCluster): Promise<() => Promise<void>> {
  const client = await connect(sample, { user: 'shop_app', password: 'app' });
  await client.query("BEGIN; UPDATE shop.customer SET name = name || ' of old'");
  return async () => {
    await client.query('ROLLBACK');
    await client.end();
  };
}

async function connect(sample: SampleCluster, login: ClientConfig = {}): Promise<Client> {
  const [first] = sample.cluster.nodes;
  const client = new Client({ ...sample.connection(first?.id ?? ''), ...login });
  await client.connect();
  return client;
}

async function judge(
  crash: MigrationEnd,
  expect: Expect,
  { sample }: ScenarioContext<MigrationSample>,
  { state }: ScenarioResult,
): Promise<void> {
  const completed = migrationIn(state)?.switches.filter((s) => s.result === 'done') ?? [];
  expect('switches', completed.length, crash.switches);
  expect(
    'mismatches',
    migrationIn(state)
      ?.validations.map((v) => v.mismatches)
      .filter((n) => n > 0),
    [],
  );
  const source = await inspectCluster(sample.pair.source);
  expect('rollgate objects on the source', source.leftovers, []);
  expect('the source accepts logins', source.open, crash.open === 'source');
  expect('the source holds its data', source.rows, rows);
  if (crash.lost) {
    await insertCustomers(sample.pair.source, 40);
    return;
  }
  const destination = await inspectCluster(sample.pair.destination);
  expect('rollgate objects on the destination', destination.leftovers, []);
  if (crash.open === 'destination') {
    expect('the destination accepts logins', destination.open, true);
    expect('both clusters have the same data', destination, { ...source, open: true });
  } else {
    expect('the destination is empty', destination, {
      open: undefined,
      leftovers: [],
      rows: 0,
      digest: undefined,
    });
  }
}

const rows = 2000;

interface ClusterFacts {
  /** Whether the application's role can log in, or `undefined` if the role does not exist. */
  readonly open: boolean | undefined;
  readonly leftovers: readonly string[];
  readonly rows: number;
  readonly digest: string | undefined;
}

async function inspectCluster(sample: SampleCluster): Promise<ClusterFacts> {
  const client = await connect(sample);
  try {
    const role = await client.query<{ open: boolean }>(
      "SELECT rolcanlogin AS open FROM pg_roles WHERE rolname = 'shop_app'",
    );
    const leftovers = await client.query<{ name: string }>(
      `SELECT 'publication ' || pubname AS name FROM pg_publication
       UNION ALL SELECT 'slot ' || slot_name FROM pg_replication_slots WHERE slot_name <> 'new_2'
       UNION ALL SELECT 'subscription ' || subname FROM pg_subscription
       UNION ALL SELECT 'event trigger ' || evtname FROM pg_event_trigger
       UNION ALL SELECT 'schema ' || nspname FROM pg_namespace WHERE nspname LIKE 'rollgate%'
       UNION ALL SELECT 'role ' || rolname FROM pg_roles WHERE rolname LIKE 'rollgate\\_%'
       UNION ALL SELECT 'session ' || application_name FROM pg_stat_activity WHERE application_name LIKE 'rollgate hold%'
       UNION ALL SELECT 'setting ' || name FROM pg_settings WHERE name = 'synchronous_standby_names' AND setting <> ''
       ORDER BY 1`,
    );
    const table = await client.query<{ there: boolean }>(
      "SELECT to_regclass('shop.orders') IS NOT NULL AS there",
    );
    if (table.rows[0]?.there !== true) {
      return {
        open: role.rows[0]?.open,
        leftovers: leftovers.rows.map((r) => r.name),
        rows: 0,
        digest: undefined,
      };
    }
    const data = await client.query<{ rows: number; digest: string }>(
      `SELECT (SELECT count(*) FROM shop.orders)::int AS rows, md5(string_agg(line, chr(10) ORDER BY line)) AS digest
         FROM (SELECT o::text AS line FROM shop.orders o UNION ALL SELECT c::text FROM shop.customer c
               UNION ALL SELECT e::text FROM shop.event e UNION ALL SELECT l::text FROM shop.log l) x`,
    );
    return {
      open: role.rows[0]?.open,
      leftovers: leftovers.rows.map((r) => r.name),
      rows: data.rows[0]?.rows ?? 0,
      digest: data.rows[0]?.digest,
    };
  } finally {
    await client.end();
  }
}
