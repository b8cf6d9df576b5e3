import { expect, it } from 'vitest';
import { clusterFile } from '../../../client/cli/actions/discover.js';
import { outcomeOf } from '../../../core/index.js';
import { boot, cutPower, machineAddress, onMachine, sshConfig } from '../../../lab/machines/machine.js';
import {
  queryColumn,
  createMachineCluster,
  dataDir,
  etc,
  unit,
} from '../../../lab/machines/postgres-cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { sampleGrowth } from '../../../lab/scenario/postgres-growth.js';
import { runOn } from '../../../lab/scenario/run.js';
import { discoverCluster } from '../../../worker/index.js';
import { runLog } from '../upgrade.js';

const add = ['n2', 'n3'];
const backups = 'SELECT pid FROM pg_stat_progress_basebackup WHERE backup_streamed > 0';

it('R-FORM-5: an incomplete base backup cannot be started, outlives its worker and is repeated after a power loss', async () => {
  await runOn(
    {
      make: (where) => createMachineCluster({ ...where, single: true }),
      start: (client, cluster) =>
        client.startGrowth({ cluster, growth: sampleGrowth(cluster, { add, maxRate: '700KiB' }) }),
    },
    {
      async before(sample) {
        const found = await discoverCluster({
          url: `postgres://postgres@${machineAddress(1)}`,
          login: 'rollgate',
          sshConfig: sshConfig(),
          tls: {},
          signal: new AbortController().signal,
        });
        expect(found.decide).toEqual([[]]);
        expect(clusterFile(found)).toContain('rollgate grow FILE --add');
        await Promise.all(
          [1, 2, 3].map((n) =>
            onMachine(n, 'rm -rf /srv/fast; install -d -o postgres /srv/fast /srv/fast/space'),
          ),
        );
        await queryColumn(sample, 'n1', "CREATE TABLESPACE fast LOCATION '/srv/fast/space'");
        await queryColumn(sample, 'n1', 'CREATE TABLE kept TABLESPACE fast AS SELECT 7 AS n');
        return sample.cluster;
      },
      async during({ sample, worker, until: untilRun }) {
        const copies = async (node: string): Promise<unknown[]> => {
          await untilRun(`${node} joins`, (s) => s.step === `add/${node}`);
          await until(`${node} copies`, async () => (await queryColumn(sample, 'n1', backups)).length > 0);
          return queryColumn(sample, 'n1', backups);
        };
        const senders = new Set(await copies('n2'));
        await expect(onMachine(2, `systemctl start ${unit}`)).rejects.toThrow(unit);
        expect(await onMachine(2, `pgrep -x postgres || ls -d ${dataDir}.rollgate-growth/copy`)).toMatch(
          /copy$/,
        );
        worker.kill();
        await until('n2 has its copy', async () => {
          for (const pid of await queryColumn(sample, 'n1', backups)) senders.add(pid);
          return (await queryColumn(sample, 'n2', 'SELECT 1')).length > 0;
        });
        expect(senders.size).toBe(1);
        await copies('n3');
        // Otherwise the run could finish a new copy and start it while the test still waits for the boot.
        process.kill(Number(worker.pids.at(-1)), 'SIGSTOP');
        try {
          await cutPower(3);
          await boot(3);
          await expect(queryColumn(sample, 'n3', 'SELECT 1')).rejects.toThrow('ECONNREFUSED');
        } finally {
          worker.kill();
        }
      },
      async after({ sample, client, cluster }, { state }) {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(state.writes).toMatchObject({ lost: 0 });
        expect(await queryColumn(sample, 'n3', 'SELECT n FROM kept')).toEqual([7]);

        // Restore the package's default configuration.
        await onMachine(
          3,
          `systemctl stop ${unit}; rm ${etc}/conf.d/lab.conf; sed -i /all,replication/d ${etc}/pg_hba.conf`,
        );
        const { refusals } = await client.planGrowth({
          cluster,
          growth: sampleGrowth(cluster, { rebuild: ['n3'] }),
        });
        expect(refusals.map((r) => `${r.code}: ${r.message} ${r.remedy}`)).toEqual([
          expect.stringMatching(
            `^PG_JOINER_SETTINGS: .*${etc}/postgresql.conf.*listen_addresses = 'localhost,10.78.0.3'`,
          ),
          expect.stringMatching(
            `^PG_JOINER_SETTINGS: .*host replication postgres 10.78.0.1/32.*${etc}/pg_hba.conf`,
          ),
        ]);
      },
    },
  );
});
