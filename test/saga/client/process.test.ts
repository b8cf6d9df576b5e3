import { outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePort } from '../../../lab/free-port.js';
import { createRollgateClient, type RollgateClient } from '../../../client/index.js';
import { spawnCli as programOf } from '../../support/client/cli-process.js';
import { createClientFixture, type ClientFixture } from '../../support/client/temporal.js';

let stage: ClientFixture;
let client: RollgateClient;
beforeAll(async () => {
  stage = await createClientFixture();
  await stage.startWorker();
  client = createRollgateClient({ connection: stage.connection, taskQueue: stage.taskQueue });
});
afterAll(() => stage.close());

const program = (argv: readonly string[], env: Record<string, string> = {}) =>
  programOf(argv, { ROLLGATE_TASK_QUEUE: stage.taskQueue, ...env });

describe('the built CLI', () => {
  it('watches and controls a real run, and reports its status in the exit code', async () => {
    const name = stage.cluster.name;
    const run = await client.start({
      cluster: stage.cluster,
      upgrade: stage.upgrade({ approvals: { before: ['switchover'] } }),
    });
    const waits = await program(['watch', name, '--exit-on-approval']).ended;
    expect(waits.code).toBe(5);
    expect(waits.stderr).toMatch(
      new RegExp(`rollgate approve ${name} --step switchover/default --plan-hash \\w+`),
    );

    const status = await program(['status', name, '-o', 'json']).ended;
    expect(status.code).toBe(5);
    const { plan } = JSON.parse(status.stdout) as { plan: { hash: string } };

    const stale = ['approve', name, '--step', 'switchover/default', '--plan-hash', 'stale'];
    const refused = await program(stale).ended;
    expect(refused.code).toBe(1);
    expect(refused.stderr).toMatch(/^error CONTROL_REFUSED: .*approve.*stale/);

    const right = ['approve', name, '--step', 'switchover/default', '--plan-hash', plan.hash, '--by', 'ann'];
    expect(await program(right).ended).toMatchObject({ code: 0, stderr: '' });
    const end = await program(['watch', name, '-o', 'ndjson']).ended;
    expect(end.code).toBe(0);
    expect(JSON.parse(end.stdout.trim().split('\n').at(-1) ?? '')).toMatchObject({
      type: 'end',
      run: { id: run.runId, outcome: 'completed' },
    });
    expect((await run.result()).decisions).toMatchObject([{ action: 'approve', by: 'ann' }]);
    expect((await program(['pause', name]).ended).code).toBe(1);
    expect((await program(['status', 'no-such-cluster']).ended).code).toBe(6);
  });

  it('watch exits with 130 on SIGINT without affecting the run', async () => {
    const run = await client.start({
      cluster: stage.cluster,
      upgrade: stage.upgrade({ to: '1.2', approvals: { before: ['start'] } }),
    });
    const watch = program(['watch', stage.cluster.name]);
    await watch.said('approval');
    watch.child.kill('SIGINT');
    const { code, stderr } = await watch.ended;
    expect(code).toBe(130);
    expect(stderr).toContain(`rollgate watch ${stage.cluster.name}`);
    expect(awaitedApproval(await run.status())?.step).toBe('prepare');
    await run.abort({ by: 'ann' });
    expect(outcomeOf(await run.result())).toBe('aborted');
  });

  it('worker polls until SIGTERM, then exits with 0', async () => {
    const queue = `test-${randomUUID()}`;
    const worker = program(['worker', '--task-queue', queue]);
    const served = createRollgateClient({ connection: stage.connection, taskQueue: queue });
    for (let tries = 0; (await served.workers()).length === 0; tries++) {
      expect(tries, 'it polls within minutes').toBeLessThan(2000);
      await delay(100);
    }
    worker.child.kill('SIGTERM');
    expect(await worker.ended).toMatchObject({ code: 0, stdout: '' });
  });

  it('doctor passes on a working setup and reports a missing worker, namespace or server', async () => {
    const fine = await program(['doctor']).ended;
    expect(fine).toMatchObject({ code: 0, stderr: '' });
    expect(fine.stdout.match(/^ok /gm)).toHaveLength(5);

    const queue = await program(['doctor', '--task-queue', 'nobody-polls-this']).ended;
    expect(queue.code).toBe(1);
    expect(queue.stdout).toContain('rollgate worker --task-queue nobody-polls-this');

    const namespace = await program(['doctor'], { TEMPORAL_NAMESPACE: 'no-such-namespace' }).ended;
    expect(namespace.code).toBe(1);
    expect(namespace.stdout).toMatch(/FAIL {2}namespace: .*no-such-namespace/);

    const port = await freePort();
    const none = await program(['doctor'], { TEMPORAL_ADDRESS: `127.0.0.1:${port}` }).ended;
    expect(none.code).toBe(1);
    expect(none.stdout).toMatch(/^FAIL {2}temporal: could not connect .+\n {6}Fix: .*TEMPORAL_ADDRESS/);
  });

  it('exits silently when stdout is closed', async () => {
    const list = program(['schema']);
    list.child.stdout.destroy();
    expect(await list.ended).toMatchObject({ code: 0, stderr: '' });
  });
});
