import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { prepareGoTool } from '../../../lab/etcd/binaries.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { runOn, type ScenarioContext, type ScenarioSetup } from '../../../lab/scenario/run.js';
import { createValkeyCluster, type ValkeyCluster } from '../../../lab/valkey/cluster.js';
import { killsAroundSwitchovers, valkeyDowngrade, valkeyUpgrade } from '../../../lab/valkey/upgrade.js';
import { runLog } from '../../machines/upgrade.js';
import { expectRolled, shardsReported } from '../../support/valkey.js';

/** Defines a run that starts its probe and then waits for approval before upgrading a node. */
const waiting = (config: readonly string[] = []): ScenarioSetup<ValkeyCluster> => ({
  make: (where) => createValkeyCluster({ ...where, config }),
  start: (client, cluster) =>
    client.start({ cluster, upgrade: valkeyUpgrade(cluster, { approvals: { before: ['replace/a2'] } }) }),
});

/** Returns the keys of the probe's writes on a primary. */
async function ledgerOn(sample: ValkeyCluster, node: string): Promise<string[]> {
  const key = await sample.call(node, 'KEYS', 'rollgate:*');
  const members = key === '' ? '' : await sample.call(node, 'ZRANGE', key, '0', '-1');
  return members.split('\n').filter((member) => member.includes('/ledger/'));
}

async function waitForWrites(sample: ValkeyCluster, primary: string): Promise<void> {
  const before = (await ledgerOn(sample, primary)).length;
  await until(`${primary} takes writes`, async () => (await ledgerOn(sample, primary)).length > before + 20);
}

async function probeWrites(context: ScenarioContext<ValkeyCluster>): Promise<void> {
  await context.until('the run waits', (s) => awaitedApproval(s) !== undefined);
  for (const primary of ['a1', 'b1', 'c1']) await waitForWrites(context.sample, primary);
}

describe('Valkey Cluster, three shards of three nodes, through the adapter of docs/examples/valkey (needs Python 3)', () => {
  it.each([
    { version: '9.0.3', fields: { to: '9.1.0' } },
    { version: '9.1.0', fields: valkeyDowngrade },
  ] as const)(
    'R-OWN-1, R-SAGA-1: changes $version to $fields.to under 16 writers, with worker kills around each switchover',
    async ({ version, fields }) => {
      const faults = killsAroundSwitchovers('a1', 'b1', 'c1');
      const { fired, state } = await runOn(
        {
          make: (where) => createValkeyCluster({ ...where, version }),
          start: (client, cluster) => client.start({ cluster, upgrade: valkeyUpgrade(cluster, fields) }),
          env: { ROLLGATE_HISTORY_CHECKER: (await prepareGoTool('linearizability')).program },
        },
        { faults, after: (context, ended) => expectRolled(context, ended.state, fields.to) },
      );
      expect(fired).toMatchObject(faults);
      expect(state.writes?.linearizability).toMatchObject({ verdict: 'linearizable' });
    },
  );

  it('R-PROOF-2: fails with the number of unreplicated writes lost with a killed primary', async () => {
    let lost = 0;
    await runOn(waiting(['cluster-node-timeout 5000']), {
      async during(context) {
        const { sample } = context;
        const replicas = ['a2', 'a3'];
        await probeWrites(context);
        for (const id of replicas) await sample.signal(id, 'SIGSTOP');
        // Data in socket buffers would reach the replicas when they resume, so fill the buffers with 32 MB.
        await sample.call(
          'a1',
          'EVAL',
          "redis.call('SET', KEYS[1], string.rep('x', 2^25))",
          '1',
          '{b}ballast',
        );
        await Promise.all([delay(1000), waitForWrites(sample, 'a1')]);
        // Pause writes so that the primary's contents equal the acknowledged writes.
        await sample.call('a1', 'CLIENT', 'PAUSE', '600000', 'WRITE');
        const acknowledged = await ledgerOn(sample, 'a1');
        await sample.signal('a1', 'SIGKILL');
        for (const id of replicas) await sample.signal(id, 'SIGCONT');
        let promoted = '';
        await until('a replica has taken over', async () => {
          for (const id of replicas) if ((await sample.info(id, 'role')) === 'master') promoted = id;
          return promoted !== '';
        });
        await waitForWrites(sample, promoted);
        const kept = new Set(await ledgerOn(sample, promoted));
        lost = acknowledged.filter((key) => !kept.has(key)).length;
        await sample.node('a1', 'start');
        await until('a1 follows', async () => (await sample.info('a1', 'master_link_status')) === 'up');
        await context.handle.rollback({ by: 'the test' });
      },
      async after({ artifacts }, { state }) {
        expect(lost).toBeGreaterThan(20);
        expect(outcomeOf(state), runLog(state)).toBe('failed');
        expect(currentFailure(state)).toMatchObject({
          code: 'WRITES_LOST',
          message: expect.stringMatching(
            ` ${lost} of ${state.writes?.acknowledged} .*${lost} in shard a`,
          ) as string,
        });
        const shards = await shardsReported(artifacts, state);
        expect(shards.map((s) => s.lost)).toEqual([lost, 0, 0]);
        console.log(currentFailure(state)?.message);
      },
    });
  });

  it('R-PROOF-2: reports a five-second write gap only for the shard that was frozen', async () => {
    await runOn(waiting(), {
      async during(context) {
        const { sample } = context;
        await probeWrites(context);
        await sample.signal('b1', 'SIGSTOP');
        // Allow a margin, because replies in flight are recorded shortly after the signal.
        await delay(5300);
        await sample.signal('b1', 'SIGCONT');
        await waitForWrites(sample, 'b1');
        await context.handle.rollback({ by: 'the test' });
      },
      async after({ artifacts }, { state }) {
        expect(state.writes, runLog(state)).toMatchObject({ lost: 0 });
        const shards = await shardsReported(artifacts, state);
        expect(shards.filter((s) => s.gapMs >= 5000).map((s) => s.id)).toEqual(['b']);
        expect(shards).toHaveLength(3);
        console.log(shards.map((s) => `${s.id}: ${s.gapMs} ms`).join('; '));
      },
    });
  });
});
