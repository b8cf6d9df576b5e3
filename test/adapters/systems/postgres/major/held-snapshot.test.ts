import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterSpec, EffectContext } from '../../../../../core/index.js';
import { createSampleCluster } from '../../../../../lab/postgres/cluster.js';
import type { SampleCluster } from '../../../../../lab/postgres/sample-cluster.js';
import {
  findHeldSnapshot,
  holdSnapshot,
  releaseSnapshot,
} from '../../../../../adapters/systems/postgres/major/held-snapshot.js';
import { serverOf } from '../../../../../adapters/systems/postgres/server/primary.js';
import { createSessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';

const program = fileURLToPath(new URL('hold-and-wait.mjs', import.meta.url));
const node = 'pg-1';
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'run-under-test',
};
const sessions = createSessions(createSecretResolver());

describe('R-MIG-3: snapshots held on the server', () => {
  let sample: SampleCluster;
  let cluster: ClusterSpec;
  const children: ChildProcess[] = [];

  beforeAll(async () => {
    sample = await createSampleCluster({ nodes: 1, version: '17.10', synchronous: null });
    ({ cluster } = sample);
    await withClient((client) => client.query('CREATE TABLE item (id int); INSERT INTO item VALUES (1)'));
  });
  afterAll(async () => {
    for (const child of children) child.kill('SIGKILL');
    await sample.destroy();
  });

  async function withClient<T>(body: (client: Client) => Promise<T>): Promise<T> {
    const client = new Client(sample.connection(node));
    await client.connect();
    try {
      return await body(client);
    } finally {
      await client.end();
    }
  }

  const rowsAt = (id: string): Promise<number> =>
    withClient(async (client) => {
      await client.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '${id}'`);
      const { rows } = await client.query<{ n: number }>('SELECT count(*)::int AS n FROM item');
      return rows[0]?.n ?? -1;
    });

  const holders = (): Promise<number> =>
    withClient(async (client) => {
      const { rows } = await client.query<{ n: number }>(
        "SELECT count(*)::int AS n FROM pg_stat_activity WHERE application_name LIKE 'rollgate hold%'",
      );
      return rows[0]?.n ?? -1;
    });

  /** Holds a snapshot from a child process, which prints the snapshot ID as its first line. */
  async function holdElsewhere(...args: string[]): Promise<{ child: ChildProcess; id: string }> {
    const child = spawn(process.execPath, [program, JSON.stringify(cluster), ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    children.push(child);
    const lines = createInterface({ input: child.stdout });
    const [id] = (await Promise.race([
      once(lines, 'line'),
      once(child, 'exit').then(([code]) => {
        throw new Error(`the process that holds ended with ${String(code)} and said nothing`);
      }),
    ])) as [string];
    return { child, id };
  }

  test('a snapshot outlives the process that created it and is released by name', async () => {
    const { child, id } = await holdElsewhere('export');
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
    await withClient((client) => client.query('INSERT INTO item VALUES (2)'));

    expect(await findHeldSnapshot(serverOf(sessions, cluster, node), 'export')).toBe(id);
    expect(await rowsAt(id)).toBe(1);
    expect(await holdSnapshot(serverOf(sessions, cluster, node), 'export', ctx)).toBe(id);

    await releaseSnapshot(serverOf(sessions, cluster, node), 'export');
    expect(await findHeldSnapshot(serverOf(sessions, cluster, node), 'export')).toBeUndefined();
    await expect(rowsAt(id)).rejects.toThrow(/snapshot/);
    expect(await holders()).toBe(0);
    await releaseSnapshot(serverOf(sessions, cluster, node), 'export');
  });

  test('holding a snapshot does not prevent the process from exiting', async () => {
    const { child, id } = await holdElsewhere('short', 'once');
    const [code] = child.exitCode === null ? ((await once(child, 'exit')) as [number]) : [child.exitCode];
    expect(code).toBe(0);
    expect(await findHeldSnapshot(serverOf(sessions, cluster, node), 'short')).toBe(id);
    await releaseSnapshot(serverOf(sessions, cluster, node), 'short');
  });

  test('an imported snapshot outlives its exporter, and an expired one is rejected', async () => {
    const before = await withClient(async (owner) => {
      await owner.query('BEGIN ISOLATION LEVEL REPEATABLE READ');
      const { rows } = await owner.query<{ id: string }>('SELECT pg_export_snapshot() AS id');
      const exported = rows[0]?.id ?? '';
      await withClient((client) => client.query('INSERT INTO item VALUES (3)'));
      const id = await holdSnapshot(serverOf(sessions, cluster, node), 'imported', ctx, { import: exported });
      return { id, exported };
    });
    const now = await withClient(async (client) => {
      const { rows } = await client.query<{ n: number }>('SELECT count(*)::int AS n FROM item');
      return rows[0]?.n ?? -1;
    });
    expect(await rowsAt(before.id)).toBe(now - 1);
    await expect(
      holdSnapshot(serverOf(sessions, cluster, node), 'late', ctx, { import: before.exported }),
    ).rejects.toMatchObject({ code: 'CUT_LOST' });
    await releaseSnapshot(serverOf(sessions, cluster, node), 'imported');
    expect(await holders()).toBe(0);
  });

  test('concurrent attempts share one snapshot', async () => {
    const ids = await Promise.all(
      [1, 2, 3, 4].map(() => holdSnapshot(serverOf(sessions, cluster, node), 'shared', ctx)),
    );
    expect(new Set(ids).size).toBe(1);
    expect(await holders()).toBe(1);
    // Names must match exactly, not by prefix.
    expect(await findHeldSnapshot(serverOf(sessions, cluster, node), 'share')).toBeUndefined();
    await releaseSnapshot(serverOf(sessions, cluster, node), 'share');
    expect(await findHeldSnapshot(serverOf(sessions, cluster, node), 'shared')).toBe(ids[0]);
    await releaseSnapshot(serverOf(sessions, cluster, node), 'shared');
  });
});
