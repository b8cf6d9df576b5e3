import { expect, it } from 'vitest';
import { outcomeOf, awaitedApproval } from '../../../core/index.js';
import { onMachine } from '../../../lab/machines/machine.js';
import { queryColumn } from '../../../lab/machines/postgres-cluster.js';
import {
  callPatroniApi,
  createPatroniCluster,
  dataDir,
  type PatroniCluster,
  untilCleanedUp,
} from '../../../lab/patroni/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { sampleGrowth } from '../../../lab/scenario/postgres-growth.js';
import { runOn, type ScenarioSetup } from '../../../lab/scenario/run.js';
import { runLog } from '../upgrade.js';

const config = '/etc/patroni/config.yml';
const add = ['n2', 'n3'];

const single = (fields: () => object): ScenarioSetup<PatroniCluster> => ({
  make: (where) => createPatroniCluster({ ...where, synchronous: false, single: true }),
  start: (client, cluster) => client.startGrowth({ cluster, growth: sampleGrowth(cluster, fields()) }),
});
const slowCopy = (machine: number, rate: string) =>
  onMachine(machine, `sed -i '/checkpoint: fast/a\\  - max-rate: ${rate}' ${config}`);

it('R-FORM-5: grows a single Patroni node to three, then rebuilds a replica from a slow base backup', async () => {
  let fields: object = { add };
  await runOn(
    single(() => fields),
    {
      faults: (['startJoiner', 'admitNode'] as const).map((activity) => ({ activity, nth: 2, at: 'reply' })),
      async during(context) {
        const grown = await context.until(
          'it has grown',
          (s) => s.status.kind === 'ended' || s.status.kind === 'blocked',
        );
        expect(grown.plan?.refusals).toEqual([]);
        expect(outcomeOf(grown), runLog(grown)).toBe('completed');
        expect((await context.handle.result()).writes).toMatchObject({ lost: 0 });
        await untilCleanedUp(context.sample);
        // The base backup must take longer than the timeout for starting a server.
        await slowCopy(3, '400k');
        fields = { rebuild: ['n3'] };
        await context.startAgain();
      },
      async after({ sample }, { state, fired }) {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(state.writes).toMatchObject({ lost: 0 });
        expect(fired).toHaveLength(2);
        await untilCleanedUp(sample);
        expect(await onMachine(3, `cat ${dataDir}.replaced-*/PG_VERSION`)).toBe('17');
      },
    },
  );
}, 1_200_000);

it('R-FORM-5: rolls back to a single asynchronous node, even during a copy, and rejects a misconfigured Patroni', async () => {
  await runOn(
    single(() => ({ add, approvals: { before: ['restart/n2', 'restart/n3'] } })),
    {
      async during(context) {
        await context.until('both are members', (s) => awaitedApproval(s) !== undefined);
        expect(await callPatroniApi('n1', 'config')).toMatchObject({ synchronous_mode: true });
        await context.handle.rollback({ by: 'the test' });
        const back = await context.handle.result();
        expect(outcomeOf(back), runLog(back)).toBe('rolled-back');
        await slowCopy(2, '32k');
        await context.startAgain();
        await context.until('n2 joins', (s) => s.step === 'add/n2');
        await until(
          'n2 copies',
          async () =>
            (await queryColumn(context.sample, 'n1', 'SELECT pid FROM pg_stat_progress_basebackup')).length >
            0,
        );
        await context.handle.rollback({ by: 'the test' });
      },
      async after({ sample, client, cluster }, { state }) {
        expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
        expect(await callPatroniApi('n1', 'config')).toMatchObject({ synchronous_mode: false });
        expect(await sample.members()).toMatchObject([{ name: 'n1', role: 'leader' }]);
        expect(await onMachine(2, `pgrep -l 'patroni|pg_basebackup' || ls -A ${dataDir}`)).toBe('');

        const refusals = async (): Promise<string> =>
          (await client.planGrowth({ cluster, growth: sampleGrowth(cluster, { add }) })).refusals
            .map((r) => `${r.code}: ${r.message}`)
            .join('\n');
        await onMachine(2, `echo 'namespace: /other' >> ${config}`);
        await onMachine(3, `sed -i 's/^name: n3/name: n1/' ${config}`);
        expect(await refusals()).toMatch(
          /^PATRONI_JOINER: .*n2.* namespace\b.*\nPATRONI_JOINER: .*name is n1 \(expected n3\)$/,
        );
        await onMachine(2, `sed -i '/^namespace/d; s/sec:ret/wrong/' ${config}`);
        await onMachine(3, 'install -m 600 /dev/null /etc/patroni_env.conf');
        const found = await refusals().finally(() => onMachine(3, 'rm /etc/patroni_env.conf'));
        expect(found).toMatch(/^REPLICATION_LOGIN: n2 .*\nPATRONI_JOINER_UNTRIED: .*patroni_env.conf/);
      },
    },
  );
}, 1_200_000);
