import { expect, it } from 'vitest';
import { isOver, outcomeOf, type RunState } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { retryUntilWorkerReady } from '../../../lab/demo/stage.js';
import { boot, cutPower, onMachine } from '../../../lab/machines/machine.js';
import { runSql } from '../../../lab/machines/majors.js';
import { callPatroniApi, dataDirOf, untilPatroniHealthy } from '../../../lab/patroni/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import {
  approve,
  waitForApproval,
  expectAccepted,
  migrationInput,
  waitForState,
  upgradeUnderPatroni,
} from '../major.js';
import { expectNoClientErrors } from '../routers.js';
import { runLog } from '../upgrade.js';

const config = '/etc/patroni/config.yml';
const data = dataDirOf(18);

const leftoversQuery = `
  SELECT slot_name::text FROM pg_replication_slots WHERE slot_name LIKE 'rollgate%' UNION ALL
  SELECT pubname::text FROM pg_publication UNION ALL SELECT subname::text FROM pg_subscription UNION ALL
  SELECT evtname::text FROM pg_event_trigger UNION ALL
  SELECT nspname::text FROM pg_namespace WHERE nspname LIKE 'rollgate%' UNION ALL
  SELECT rolname::text FROM pg_roles WHERE rolname LIKE 'rollgate%'`;

const mistakes = (scope: string) =>
  [
    [`sed -i 's/^scope: .*/scope: ${scope}/' ${config}`, `scope ${scope} already exists`],
    [`sed -i /wal_level/d ${config}`, 'wal_level: logical'],
    [`sed -i 's/username: postgres/username: admin/' ${config}`, 'superuser is admin.* postgres'],
    [`sed -i 's/^  dcs:$/&\\n    pause: on/' ${config}`, 'bootstrap.dcs .*pause'],
    [`sed -i 's/^  dcs:$/&\\n    slots: [a]/' ${config}`, 'bootstrap.dcs.slots is invalid'],
    ['systemctl enable -q patroni', 'starts at boot'],
  ] as const;

const isPromoted = (node: string) => (state: RunState) =>
  state.timeline.some((event) => event.text.startsWith(`Promoted standby ${node} `));

/** Cuts the host's power while pg_upgrade restores the schema, and waits until the host has rebooted. */
async function cutPowerDuringUpgrade(machine: number): Promise<void> {
  await onMachine(machine, "timeout 200 sh -c 'until pgrep -x pg_restore; do sleep 0.05; done'");
  await cutPower(machine);
  await boot(machine);
}

it('R-MIG-1, R-MIG-5: rejects a misconfigured Patroni, rolls back cleanly, and survives a power loss during pg_upgrade', async () => {
  const onNew = (script: string) => Promise.all([5, 6].map((machine) => onMachine(machine, script)));
  let isFirst = true;
  await upgradeUnderPatroni((clients) => ({
    first: async (client, sample) => {
      for (const [mistake, pattern] of isFirst ? mistakes(sample.cluster.name) : []) {
        await onNew(`cp ${config} ${config}.right; ${mistake}`);
        const { refusals } = await retryUntilWorkerReady(() => client.planMigration(migrationInput(sample)));
        expect(refusals).toMatchObject(
          ['n5', 'n6'].map((node) => ({
            code: 'PATRONI_JOINER',
            message: expect.stringMatching(`Patroni on ${node} .*${pattern}`) as unknown,
          })),
        );
        await onNew(`mv ${config}.right ${config}; systemctl disable -q patroni`);
      }
      isFirst = false;
    },
    during: async (context) => {
      await waitForApproval(context, 'cutover');
      await context.handle.rollback({ by: 'the test', reason: 'not today' });
      await waitForState(context, 'it has ended', isOver);
      const state = await context.handle.result();
      expect([outcomeOf(state), state.leftUndone], runLog(state)).toEqual(['rolled-back', []]);

      expect(await onNew(`find ${data}* -mindepth 1; pgrep -lx 'patroni|postgres' || true`)).toEqual([
        '',
        '',
      ]);
      expect(await onMachine(5, `patronictl -c ${config} list`)).toContain('(uninitialized)');
      expect(await callPatroniApi('n1', 'config')).not.toHaveProperty('ignore_slots');
      expect(await runSql(1, 'app', leftoversQuery)).toBe('');

      await context.startAgain();
      await waitForState(context, 'n5 is promoted', isPromoted('n5'));
      await cutPowerDuringUpgrade(5);
      await approve(context, 'cutover', 'accept');
    },
    after: async ({ sample }, { state }) => {
      await expectAccepted(sample.destination, state);
      // The run continued with the same base backup.
      expect(migrationIn(state)?.phases.filter(({ phase }) => phase === 'exporting')).toHaveLength(1);
      await expectNoClientErrors(clients(), runLog(state));
    },
  }));
});

it('R-MIG-1: restarts from the untouched standby if the source fails over after the promotion', async () => {
  await upgradeUnderPatroni((clients) => ({
    during: async (context) => {
      const { sample } = context;
      // This is the shortest TTL that Patroni accepts.
      await callPatroniApi('n1', 'config', { ttl: 20, loop_wait: 5, retry_timeout: 5 });
      await waitForState(context, 'n5 is promoted', isPromoted('n5'));
      const file = await runSql(1, 'app', "SELECT pg_relation_filepath('shop.customer')");
      const copied = await onMachine(6, `stat -c '%i %W' ${data}.rollgate-major/old/${file}`);
      await cutPower(1);
      try {
        await until('another one leads', async () =>
          (await sample.members()).some(
            (m) => m.name !== 'n1' && m.role === 'leader' && m.state === 'running',
          ),
        );
      } finally {
        await boot(1);
      }
      await untilPatroniHealthy(sample);
      await waitForApproval(context, 'cutover');
      // pg_upgrade uses hard links, so an unchanged inode proves that the first backup was reused.
      expect(await onMachine(6, `stat -c '%i %W' ${data}/${file}`)).toBe(copied);
      await approve(context, 'cutover', 'accept');
    },
    after: async ({ sample }, { state }) => {
      await expectAccepted(sample.destination, state, 'n6');
      expect((await clients().finish()).lost).toBe(0);
      for (const machine of [1, 2, 3])
        expect(await runSql(machine, 'app', 'SELECT slot_name FROM pg_replication_slots')).not.toContain(
          'rollgate',
        );
    },
  }));
});
