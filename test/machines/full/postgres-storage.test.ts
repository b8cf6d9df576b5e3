import { expect, it } from 'vitest';
import { type ClusterSpec, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { StorageChangeSpec } from '../../../core/kinds/storage-change/spec.js';
import { onMachine } from '../../../lab/machines/machine.js';
import { createMachineCluster, dataDir, unit } from '../../../lab/machines/postgres-cluster.js';
import {
  callPatroniApi,
  createPatroniCluster,
  dataDir as patroniData,
  untilCleanedUp,
} from '../../../lab/patroni/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { runOn, type Sample, type ScenarioContext } from '../../../lab/scenario/run.js';
import { runLog } from '../upgrade.js';

const onAll = (script: string): Promise<string[]> => Promise.all([1, 2, 3].map((n) => onMachine(n, script)));
const sql = (statement: string): Promise<string[]> =>
  onAll(
    `cd /; runuser -u postgres -- /usr/lib/postgresql/17/bin/psql -h /var/run/postgresql -XAtc "${statement}"`,
  );
const thrice = (text: string): string[] => [text, text, text];

async function withDisks(body: () => Promise<unknown>): Promise<void> {
  await onAll(
    'mkdir -p /mnt/fast; mount -t tmpfs -o mode=755,size=1g none /mnt/fast; install -d -o postgres /mnt/fast/data',
  );
  try {
    await body();
  } finally {
    await onAll('umount -l /mnt/fast');
  }
}

const changeOf = (cluster: ClusterSpec, checksums: boolean) => ({
  cluster,
  storageChange: StorageChangeSpec.parse({
    name: 's',
    cluster: cluster.name,
    feedFor: '1s',
    soak: '500ms',
    onFailure: 'wait',
    to: { directory: '/mnt/fast/data', checksums },
    probe: { writers: 2, interval: '100ms' },
  }),
});

/**
 * Approves finalization once every old storage has caught up with its node after all restarts and
 * switchovers.
 */
async function accept(run: ScenarioContext<Sample>): Promise<void> {
  // Wait in two steps, because each wait has its own timeout.
  await run.until('two have changed', (s) => s.status.kind === 'blocked' || s.switchovers.length > 0);
  const state = await run.until(
    'it waits to be accepted',
    (s) => awaitedApproval(s) !== undefined || s.status.kind === 'blocked',
  );
  expect(awaitedApproval(state), runLog(state)).toBeDefined();
  const [now = ''] = await sql('SELECT CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_lsn() END');
  await until('the old storages are current', async () => {
    const seen = await sql(
      `SELECT replay_lsn >= '${now}', sync_state FROM pg_stat_replication WHERE application_name = 'rollgate_storage'`,
    );
    return seen.every((row) => row === 't|async');
  });
  await run.handle.approve({ by: 'the test', planHash: state.plan?.hash });
}

async function expectMoved(data: string, checksums: string): Promise<void> {
  expect(await sql('SHOW data_checksums')).toEqual(thrice(checksums));
  expect(await sql("SELECT slot_name FROM pg_replication_slots WHERE slot_name ~ 'rollgate'")).toEqual(
    thrice(''),
  );
  expect(
    await onAll(`readlink ${data}; echo ${data}.rollgate-*; pgrep -fc 'rollgate_[s]torage' || true`),
  ).toEqual(thrice(`/mnt/fast/data\n${data}.rollgate-journal ${data}.rollgate-token\n0`));
}

it('R-MIG-6: moves Debian clusters to another file system and enables checksums with minimal permissions', () =>
  withDisks(() =>
    runOn(
      {
        make: createMachineCluster,
        start: (client, cluster) => client.startStorageChange(changeOf(cluster, true)),
      },
      {
        async before({ cluster }) {
          expect(await sql('SHOW data_checksums')).toEqual(thrice('off'));
          return cluster;
        },
        during: accept,
        async after(_, { state }) {
          expect(outcomeOf(state), runLog(state)).toBe('completed');
          expect(state.writes).toMatchObject({ lost: 0 });
          await expectMoved(dataDir, 'on');
          expect(await onAll(`systemctl is-active ${unit}`)).toEqual(thrice('active'));
        },
      },
    ),
  ));

it("R-MIG-6: changes storage under Patroni once pg_rewind is off, and restores Patroni's settings", () =>
  withDisks(() =>
    runOn(
      {
        make: createPatroniCluster,
        async start(client, cluster) {
          // This cluster starts with checksums enabled.
          const change = changeOf(cluster, false);
          let plan = '';
          const isPlanned = async () =>
            (plan = JSON.stringify(await client.planStorageChange(change))) !== '';
          await until('the worker is there', isPlanned, 180_000);
          expect(plan).toContain('PATRONI_REWIND');
          await callPatroniApi('n1', 'config', { postgresql: { use_pg_rewind: false } });
          return client.startStorageChange(change);
        },
      },
      {
        during: accept,
        async after({ sample }, { state }) {
          expect(outcomeOf(state), runLog(state)).toBe('completed');
          expect(state.writes).toMatchObject({ lost: 0 });
          await untilCleanedUp(sample);
          await expectMoved(patroniData, 'off');
          expect(await callPatroniApi('n1', 'config')).not.toHaveProperty('ignore_slots');
          expect(await onAll(`grep -c feedback ${patroniData}/postgresql.auto.conf || true`)).toEqual(
            thrice('0'),
          );
        },
      },
    ),
  ));
