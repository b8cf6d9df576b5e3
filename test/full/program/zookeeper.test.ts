import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { describe, expect, it, onTestFinished } from 'vitest';
import { awaitedApproval, outcomeOf } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { clusterDocument, runOn, sampleUpgrade, type ScenarioSteps } from '../../../lab/scenario/run.js';
import { createZooKeeperCluster, type ZooKeeperCluster } from '../../../lab/zookeeper/cluster.js';
import { runLog } from '../../machines/upgrade.js';
import { rollgate } from '../../support/client/rollgate.js';

/** Starts an application with ZooKeeper's Java client. The result stops it and requires that no write is lost. */
async function startWriter({ cluster }: ZooKeeperCluster): Promise<() => Promise<void>> {
  const classPath = `${inCheckout('lab/zookeeper')}:${cluster.artifacts['3.8.6']?.path ?? ''}/*`;
  const args = [inCheckout('lab/zookeeper/Writer.java'), ...cluster.nodes.map((n) => n.address)];
  const writer = spawn('java', ['-XX:TieredStopAtLevel=1', '-cp', classPath, ...args]);
  onTestFinished(() => void writer.kill('SIGKILL'));
  let log = '';
  writer.stderr.on('data', (data: Buffer) => (log = `${log}${data.toString()}`.slice(-3000)));
  const lines = createInterface(writer.stdout)[Symbol.asyncIterator]();
  expect((await lines.next()).value, log).toBe('ready');
  return async () => {
    writer.stdin.end('stop\n');
    const result = String((await lines.next()).value);
    expect(result, log).toMatch(/"acknowledged":[1-9]\d+,"lost":0,/);
  };
}

/** Upgrades to 3.9 under an independent writer, then restarts every server without rollgate. */
async function upgrade(
  fields: object,
  expected: { outcome: string; version: string },
  steps: ScenarioSteps<ZooKeeperCluster> = {},
): Promise<void> {
  let verifyWrites: () => Promise<void>;
  const common = { to: '3.9.5', accept: ['process-unproven'], probe: { writers: 1, interval: '100ms' } };
  await runOn(
    {
      make: createZooKeeperCluster,
      start: (client, cluster) =>
        client.start({ cluster, upgrade: sampleUpgrade(cluster, { ...common, ...fields }) }),
    },
    {
      ...steps,
      async before(sample) {
        for (const response of await sample.command('mntr'))
          expect(response).toContain('not in the whitelist');
        verifyWrites = await startWriter(sample);
        return sample.cluster;
      },
      async after({ sample, cluster }, { state, fired }) {
        expect(outcomeOf(state), runLog(state)).toBe(expected.outcome);
        expect(fired).toHaveLength(steps.faults?.length ?? 0);
        expect(state).toMatchObject({ writes: { lost: 0 }, borrowed: [], leftUndone: [] });
        expect(state.switchovers.map((s) => s.result)).toEqual(['done', 'done']);
        for (const { id } of cluster.nodes) {
          await sample.node(id, 'stop');
          await sample.node(id, 'start');
          await sample.untilServing();
        }
        for (const status of await sample.command('srvr'))
          expect(status).toContain(`version: ${expected.version}`);
        await verifyWrites();
      },
    },
  );
}

describe('ZooKeeper with default settings, through docs/examples/zookeeper (needs Python 3, a JDK and Maven)', () => {
  it('R-OWN-1: upgrades from 3.8 to 3.9 and restarts every node without losing a write', () =>
    upgrade({ restart: true }, { outcome: 'completed', version: '3.9.5' }));

  it('R-SAGA-5: rolls back to 3.8 after the worker was killed while the leader was stopped', () =>
    upgrade(
      { approvals: { before: ['finish'] } },
      { outcome: 'rolled-back', version: '3.8.6' },
      {
        inventory: true,
        faults: [{ activity: 'stopLeader', nth: 1, at: 'after' }],
        async during({ until, handle }) {
          await until('all nodes are upgraded', (s) => awaitedApproval(s)?.step === 'finish');
          await handle.rollback({ by: 'the test' });
        },
      },
    ));

  it('R-OWN-2: passes the adapter test once the missing process ID is acknowledged', async () => {
    const sample = await createZooKeeperCluster();
    onTestFinished(() => sample.destroy());
    const file = join(sample.directory, 'cluster.json');
    await writeFile(file, JSON.stringify(clusterDocument(sample.cluster)));
    const command = ['adapter', 'test', '-f', file, '--break-nodes'];
    const rejected = await rollgate(command);
    expect(rejected.code).toBe(1);
    expect(rejected.stdout).toContain('--accept process-unproven');
    const { code, stdout } = await rollgate([...command, '--accept', 'process-unproven']);
    expect(code, stdout).toBe(0);
    expect(stdout).toMatch(/zk\d was elected after zk\d stopped/);
    expect(stdout).toMatch(/zk\d took over and has the write/);
  });
});
