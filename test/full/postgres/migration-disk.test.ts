import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { awaitedApproval, currentFailure, type Obstacle } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import {
  type SampleCluster,
  sampleContext,
  startAgain,
  until,
} from '../../../lab/postgres/sample-cluster.js';
import { judgedMigration, type MigrationEnd } from '../../../lab/scenario/crash/migration.js';
import type { MigrationSample, MigrationScenario } from '../../../lab/scenario/migration.js';
import type { ScenarioContext, ScenarioResult } from '../../../lab/scenario/run.js';
import { makeSmallDisk, type SmallDisk } from '../../../lab/small-disk.js';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createPostgresSystem } from '../../../adapters/systems/postgres/system.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';

const MiB = 1024 ** 2;

describe.concurrent("R-SAGA-4: the target's disk fills up during the copy", () => {
  it('reports the full disk and resumes from the same range once space is available', async () => {
    const { state } = await runOnSmallDisk({
      migration: { approvals: { before: ['bootstrap', 'validate/export'] } },
      before: async (sample, disk) => {
        await preallocateWal(sample.pair.destination, 256);
        const full = await fill(disk, 8 * MiB);
        expect(await obstaclesOf(sample)).toMatchObject([
          {
            code: 'PG_DISK_SMALL',
            node: 'new-1',
            message: expect.stringMatching(/ 8\.0 MiB of free .* 1\d\d\.\d MiB/) as string,
          },
        ]);
        await rm(full);
        expect(await obstaclesOf(sample)).toEqual([]);
      },
      during: async ({ until, handle, sample }, disk) => {
        const { source, destination } = sample.pair;
        const { plan } = await until('the copy waits', (s) => awaitedApproval(s)?.step === 'bootstrap');
        await fill(disk, 64 * MiB);
        await handle.approve({ by: 'the test', planHash: plan?.hash });
        const blocked = await until('the copy has no space', (s) => s.status.kind === 'blocked');
        expect(currentFailure(blocked)).toMatchObject({
          code: 'SYSTEM_REFUSED',
          step: 'bootstrap',
          message: expect.stringMatching(
            new RegExp(`${destination.cluster.name} ran out of disk space: .*No space left on device`),
          ) as string,
          remedy: expect.stringMatching(/disk space.* then retry/) as string,
        });
        expect(migrationIn(blocked)).toMatchObject({ phase: 'bootstrapping', authority: 'source' });
        await sql(source, "INSERT INTO shop.customer (name) VALUES ('while B is full')");
        const before = await copied(destination);
        expect(before.length).toBeGreaterThan(0);

        await disk.resize(1000 * MiB);
        await handle.retry({ by: 'the test' });
        await until('it is copied', (s) => awaitedApproval(s)?.step === 'validate/export');
        const after = await copied(destination);
        expect(after.length).toBeGreaterThan(before.length);
        // Unchanged transaction IDs prove that finished ranges were not copied again.
        expect(after).toEqual(expect.arrayContaining(before));
        await handle.approve({ by: 'the test', planHash: plan?.hash });
      },
      end: { outcome: 'completed', switches: 1, open: 'destination' },
    });
    expect(currentFailure(state)).toBeUndefined();
  });

  it('cleans up the source on rollback after the target has crashed for lack of WAL space', async () => {
    await runOnSmallDisk({
      migration: { approvals: { before: ['bootstrap'] } },
      during: async ({ until: untilRun, handle, sample }, disk) => {
        const { source, destination } = sample.pair;
        const { plan } = await untilRun('the copy waits', (s) => awaitedApproval(s)?.step === 'bootstrap');
        // Leave space for rows, but not for another WAL segment.
        await fill(disk, (await walBytesLeft(destination)) + 8 * MiB);
        await handle.approve({ by: 'the test', planHash: plan?.hash });
        await until('the server of B has ended', async () => !(await isReachable(destination)));
        await handle.rollback({ by: 'the test' });
        await until('nothing of it is left on A', async () => (await countLeftovers(source)) === 0);
        expect(await isReachable(destination)).toBe(false);
        await sql(source, "INSERT INTO shop.customer (name) VALUES ('while B is down')");

        await disk.resize(1000 * MiB);
        await startAgain(destination, 'new-1');
      },
      end: { outcome: 'rolled-back', switches: 0, open: 'source' },
    });
  });
});

/** Runs a migration whose target data directory is on a small temporary file system. */
async function runOnSmallDisk({
  migration,
  before,
  during,
  end,
}: {
  migration: MigrationScenario['migration'];
  before?: (sample: MigrationSample, disk: SmallDisk) => Promise<void>;
  during: (context: ScenarioContext<MigrationSample>, disk: SmallDisk) => Promise<void>;
  end: MigrationEnd;
}): Promise<ScenarioResult> {
  const disk = await makeSmallDisk(700 * MiB);
  try {
    const { result, objections } = await judgedMigration(end, {
      sample: { destinationData: disk.path },
      migration: { copy: { streams: 1 }, ...migration },
      before: async (sample) => {
        // The table spans several ranges and exceeds the space that will be left.
        await sql(
          sample.pair.source,
          `CREATE TABLE shop.large (id int PRIMARY KEY, filler text);
           INSERT INTO shop.large SELECT i, repeat('x', 900) FROM generate_series(1, 120000) i`,
        );
        await before?.(sample, disk);
        return sample.cluster;
      },
      during: (context) => during(context, disk),
    }).run([]);
    expect(objections).toEqual([]);
    return result;
  } finally {
    await disk.remove();
  }
}

/**
 * Fills the disk until `left` bytes are free.
 * @returns the path of the filler file
 */
async function fill(disk: SmallDisk, left: number): Promise<string> {
  const { bavail, bsize } = await statfs(disk.path);
  const file = join(disk.path, 'ballast');
  await writeFile(file, Buffer.alloc(bavail * bsize - left));
  return file;
}

/** Makes the server keep this much WAL for recycling, so that new WAL needs no additional space. */
async function preallocateWal(sample: SampleCluster, mebibytes: number): Promise<void> {
  await sql(sample, `ALTER SYSTEM SET min_wal_size = '${mebibytes}MB'`);
  await sql(sample, `ALTER SYSTEM SET max_wal_size = '${2 * mebibytes}MB'`);
  await sql(sample, 'SELECT pg_reload_conf()');
  for (let written = 0; written < mebibytes; written += 16) {
    await sql(sample, "SELECT pg_logical_emit_message(false, 'test', repeat('x', 16 * 1024 * 1024))");
  }
  await sql(sample, 'CHECKPOINT');
}

/** Returns how many bytes of WAL the server can write before it needs a new segment file. */
async function walBytesLeft(sample: SampleCluster): Promise<number> {
  const [row] = await sql<{ left: number }>(
    sample,
    `SELECT (16777216 - (pg_current_wal_insert_lsn() - '0/0') % 16777216
             + 16777216 * (SELECT count(*) FROM pg_ls_waldir()
                            WHERE name > pg_walfile_name(pg_current_wal_insert_lsn()) AND name ~ '^[0-9A-F]{24}$')
            )::float8 AS left`,
  );
  return row?.left ?? 0;
}

async function obstaclesOf({ cluster, destination }: MigrationSample): Promise<readonly Obstacle[]> {
  const { migration } = createPostgresSystem({ host: createHosts(), secrets: createSecretResolver() });
  const view = await migration?.inspect({ source: cluster, destination }, sampleContext);
  if (!view) throw new Error('PostgreSQL has no migration');
  return view.obstacles;
}

/** Returns the ranges recorded as copied, each with the ID of the transaction that copied it. */
const copied = (sample: SampleCluster): Promise<object[]> =>
  sql(sample, 'SELECT "table", from_page, xmin::text FROM rollgate_migration.copied ORDER BY 1, 2');

async function countLeftovers(sample: SampleCluster): Promise<number> {
  const [row] = await sql<{ count: number }>(
    sample,
    `SELECT (SELECT count(*) FROM pg_publication)::int + (SELECT count(*) FROM pg_replication_slots)::int
          + (SELECT count(*) FROM pg_event_trigger)::int
          + (SELECT count(*) FROM pg_namespace WHERE nspname = 'rollgate_migration')::int
          + (SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'rollgate hold%')::int AS count`,
  );
  return row?.count ?? -1;
}

async function isReachable(sample: SampleCluster): Promise<boolean> {
  try {
    await sql(sample, 'SELECT');
    return true;
  } catch {
    return false;
  }
}

async function sql<T extends object>(sample: SampleCluster, statement: string): Promise<T[]> {
  const client = new Client(sample.connection(sample.cluster.nodes[0]?.id ?? ''));
  // If the server crashes, the client emits this event in addition to rejecting the query.
  client.on('error', () => undefined);
  try {
    await client.connect();
    return (await client.query<T>(statement)).rows;
  } finally {
    await client.end();
  }
}
