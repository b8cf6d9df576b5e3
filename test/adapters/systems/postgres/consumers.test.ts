import { afterAll, beforeAll, expect, it } from 'vitest';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { createSessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { createConsumers } from '../../../../adapters/systems/postgres/upgrade/promotion/consumers.js';
import { backlogObstacles } from '../../../../adapters/systems/postgres/upgrade/promotion/unarchived.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster } from './fixture.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster({ nodes: 1, synchronous: null, logical: true });
});
afterAll(() => real.dispose());

const sessions = createSessions(createSecretResolver());
const facet = createConsumers({ sessions, host: createLocalHost() });
const list = () => facet.list(real.cluster, 'pg-1', real.ctx);
const stalled = (
  consumer: Parameters<typeof facet.findStalled>[1][number],
  timeoutMs: number,
  accept: string[] = [],
) => facet.findStalled(real.cluster, [consumer], { timeoutMs, accept }, real.ctx);

async function archiveWith(command: string): Promise<void> {
  await real.sql('pg-1', 'ALTER SYSTEM SET archive_mode = on');
  await real.sql('pg-1', `ALTER SYSTEM SET archive_command = '${command}'`);
  await real.stop('pg-1');
  await real.start('pg-1');
  await real.ready('pg-1');
}

it('archiving is verified by archiving a segment', async () => {
  const archive = { kind: 'archive' } as const;
  expect(await stalled(archive, 0)).toEqual(['archive_mode is off on pg-1']);
  expect(await stalled(archive, 0, ['setting/archive_mode'])).toEqual([]);
  await archiveWith('false');
  expect(await stalled(archive, 1000)).toEqual([expect.stringMatching(/pg-1 has not archived/)]);
  await expect
    .poll(() => backlogObstacles(sessions, real.cluster))
    .toMatchObject([{ code: 'PG_ARCHIVE_BACKLOG' }]);
  expect(await list()).toEqual([]);
  await archiveWith('true');
  expect(await stalled(archive, 60_000)).toEqual([]);
  expect(await list()).toEqual([archive]);
  await expect.poll(() => backlogObstacles(sessions, real.cluster)).toEqual([]);
});

it('WAL that could not be saved without a data directory becomes a task', async () => {
  await archiveWith('true');
  const tasksOf = (nodes: typeof real.cluster.nodes) =>
    facet.findAbandoned?.({ ...real.cluster, nodes }, { nodes: ['pg-1'], accept: [] }, real.ctx);
  expect(await tasksOf(real.cluster.nodes)).toEqual([]);
  expect(await tasksOf(real.cluster.nodes.map((n) => ({ ...n, host: { kind: 'plugin' } })))).toHaveLength(1);
});

it('a subscriber counts while it is connected and receives WAL', async () => {
  const subscriber = { kind: 'subscriber', slot: 'cdc' } as const;
  expect(await stalled(subscriber, 0)).toEqual([expect.stringContaining('slot cdc was not preserved')]);
  expect(await stalled(subscriber, 0, ['logical-slots-lost'])).toEqual([]);
  await real.sql('pg-1', 'CREATE PUBLICATION nothing');
  await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')");
  expect(await stalled(subscriber, 0)).toEqual([expect.stringMatching(/cdc .*not connected.* pg-1/)]);

  const { client, end } = await sessions.open(real.cluster, 'pg-1', { config: { replication: 'database' } });
  const streaming = client.query(
    "START_REPLICATION SLOT cdc LOGICAL 0/0 (proto_version '1', publication_names 'nothing')",
  );
  const ended = expect(streaming).rejects.toThrow();
  expect(await stalled(subscriber, 60_000)).toEqual([]);
  expect(await list()).toContainEqual(subscriber);
  await end();
  await ended;
});

it('a previous primary that is unreachable is reported as unchecked', async () => {
  const remaining = () => facet.findAbandoned?.(real.cluster, { nodes: ['pg-1'], accept: [] }, real.ctx);
  expect(await remaining()).toEqual([]);
  await real.stop('pg-1');
  expect(await remaining()).toMatchObject([
    { command: expect.stringMatching(/rollgate-unarchived/) as string },
  ]);
});
