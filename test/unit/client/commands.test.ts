import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { RollgateError, type ClusterView } from '../../../core/index.js';
import type { Check, StartInput } from '../../../client/index.js';
import { fakeRun, type RecordedControl } from '../../support/client/fake-client.js';
import { rollgate } from '../../support/client/rollgate.js';
import { ended, plan, rolling, waiting } from '../../support/client/run-states.js';
import { specFile } from '../../support/client/spec-file.js';

const { directory, file, remove } = specFile();
afterAll(remove);

const noRun = (): Promise<never> =>
  Promise.reject(new RollgateError('RUN_NOT_FOUND', 'there is no run rollgate/orders', 'rollgate list'));

describe('R-PLAN-1: plan', () => {
  it.each([
    ['possible', 0],
    ['done', 10],
    ['refused', 1],
  ] as const)('a %s plan exits with %i', async (kind, code) => {
    const client = { plan: () => Promise.resolve({ ...plan, kind }) };
    const text = await rollgate(['plan', '-f', file], { client });
    expect(text.code).toBe(code);
    expect(text.stdout).toContain(plan.hash);
    const json = await rollgate(['plan', '-f', file, '-o', 'json'], { client });
    expect(json.code).toBe(code);
    expect(JSON.parse(json.stdout)).toMatchObject({ kind, hash: plan.hash });
    expect(json.stderr).toBe('');
  });

  it('reports a missing worker with a remedy', async () => {
    const client = {
      plan: () => Promise.reject(new RollgateError('NO_WORKER', 'nobody polls it', 'rollgate worker')),
    };
    const { code, stderr } = await rollgate(['plan', '-f', file], { client });
    expect(code).toBe(1);
    expect(stderr).toBe('error NO_WORKER: nobody polls it\n  Fix: rollgate worker\n');
  });
});

describe('start', () => {
  it('passes the specs and plan hash, and prints the next command', async () => {
    const started: StartInput[] = [];
    const client = {
      start: (input: StartInput) => {
        started.push(input);
        return Promise.resolve(fakeRun([rolling()]));
      },
    };
    const text = await rollgate(['start', '-f', file, '--plan-hash', plan.hash], { client });
    expect(text.code).toBe(0);
    expect(started).toMatchObject([
      { cluster: { name: 'orders' }, upgrade: { to: '17.10' }, expectPlan: plan.hash },
    ]);
    expect(text.stdout).toContain('rollgate/orders');
    expect(text.stdout).toContain('rollgate watch orders');
    const json = await rollgate(['start', '-f', file, '-o', 'json', '--task-queue', 'q'], { client });
    expect(JSON.parse(json.stdout)).toMatchObject({ workflowId: 'rollgate/orders', taskQueue: 'q' });
  });

  it('warns but still starts if no worker is running', async () => {
    const client = {
      start: () => Promise.resolve(fakeRun([rolling()])),
      workers: () => Promise.resolve([]),
    };
    const { code, stderr } = await rollgate(['start', '-f', file], { client });
    expect(code).toBe(0);
    expect(stderr).toContain('rollgate worker --task-queue rollgate');
  });

  it('R-SAGA-2: exits with 6 if the cluster already has an active run', async () => {
    const client = {
      start: () =>
        Promise.reject(
          new RollgateError('RUN_ALREADY_RUNNING', 'cluster orders has a run', 'rollgate watch orders'),
        ),
    };
    expect(await rollgate(['start', '-f', file, '--wait'], { client })).toMatchObject({
      code: 6,
      stdout: '',
    });
  });
});

describe('status', () => {
  it.each([
    ['in progress', rolling(), 0],
    ['waiting', waiting(), 5],
    ['rolled back', ended('rolled-back'), 3],
    ['failed', ended('failed'), 1],
  ])('%s', async (_, state, code) => {
    const client = { get: () => Promise.resolve(fakeRun([state])) };
    expect((await rollgate(['status', 'orders'], { client })).code).toBe(code);
    const json = await rollgate(['status', 'orders', '-o', 'json'], { client });
    expect(JSON.parse(json.stdout)).toEqual(JSON.parse(JSON.stringify(state)));
  });

  it('R-SAGA-6: shows the phase, step, nodes, gates and pending approval', async () => {
    const client = { get: () => Promise.resolve(fakeRun([waiting()])) };
    const { stdout } = await rollgate(['status', 'orders'], { client });
    expect(stdout).toContain('Phase: waiting-for-approval, step switchover/default');
    expect(stdout).toMatch(/pg-2 +draining +replica +17\.5 +17\.10 +4096 +■□□□□/);
    expect(stdout).toMatch(/lag-zero.*pg-2.*not met.*lag 4096.*lag 0/);
    expect(stdout).toMatch(/^Rollback: nothing.*: none$/m);
    expect(stdout).toContain(`rollgate approve orders --step switchover/default --plan-hash ${plan.hash}`);
    expect(stdout).not.toContain('\u001B[');
  });

  it('uses color on a terminal unless NO_COLOR is set', async () => {
    const client = { get: () => Promise.resolve(fakeRun([rolling()])) };
    const colour = await rollgate(['status', 'orders'], { client, terminal: true });
    expect(colour.stdout).toContain('\u001B[');
    const none = await rollgate(['status', 'orders'], { client, terminal: true, env: { NO_COLOR: '1' } });
    expect(none.stdout).not.toContain('\u001B[');
  });

  it('exits with 6 if the cluster has no run', async () => {
    expect((await rollgate(['status', 'orders'], { client: { get: noRun } })).code).toBe(6);
  });
});

describe('R-SAGA-3: controls', () => {
  it.each(['pause', 'resume', 'retry', 'rollback', 'abort', 'skip', 'reject'])(
    '%s sends the operator and reason',
    async (action) => {
      const told: RecordedControl[] = [];
      const client = { get: () => Promise.resolve(fakeRun([rolling()], told)) };
      const { code, stdout } = await rollgate([action, 'orders', '--reason', 'lunch', '--by', 'ann'], {
        client,
      });
      expect(code).toBe(0);
      expect(stdout).toBe(`Accepted the ${action} request. It takes effect immediately.\n`);
      expect(told).toEqual([{ action, input: { by: 'ann', reason: 'lunch' } }]);
    },
  );

  it('rollback of a completed upgrade shows and starts a downgrade plan', async () => {
    const started: StartInput[] = [];
    const over = new RollgateError('CONTROL_REFUSED', 'rollback refused: the run is over', 'rollgate list');
    const last = ended('completed');
    const client = {
      get: () => Promise.resolve(fakeRun([last], [], over)),
      plan: () => Promise.resolve({ ...plan, kind: 'possible' as const }),
      start: (input: StartInput) => {
        started.push(input);
        return Promise.resolve(fakeRun([last]));
      },
    };
    const { code, stderr } = await rollgate(['rollback', 'orders', '--yes'], { client });
    expect(stderr).toContain(plan.hash);
    expect(code).toBe(0);
    expect(started).toMatchObject([
      { cluster: { name: 'orders' }, upgrade: { to: '17.5', downgrade: true }, expectPlan: plan.hash },
    ]);
    const failed = { ...client, get: () => Promise.resolve(fakeRun([ended('failed')], [], over)) };
    const refused = await rollgate(['rollback', 'orders', '--yes'], { client: failed });
    expect(refused).toMatchObject({ code: 1 });
    expect(refused.stderr).toContain('rollgate upgrade FILE --to VERSION --downgrade');
    expect(started).toHaveLength(1);
  });

  it('the operator defaults to the operating system user', async () => {
    const told: RecordedControl[] = [];
    const client = { get: () => Promise.resolve(fakeRun([rolling()], told)) };
    await rollgate(['pause', 'orders'], { client });
    expect(told[0]?.input.by).toBeTruthy();
  });

  it('approve sends the step and plan hash', async () => {
    const told: RecordedControl[] = [];
    const client = { get: () => Promise.resolve(fakeRun([waiting()], told)) };
    const argv = [
      'approve',
      'orders',
      '--step',
      'switchover/default',
      '--plan-hash',
      plan.hash,
      '--by',
      'ann',
    ];
    expect((await rollgate([...argv, '-o', 'json'], { client })).code).toBe(0);
    expect(told).toMatchObject([
      { action: 'approve', input: { step: 'switchover/default', planHash: plan.hash } },
    ]);
  });

  it.each([
    ['neither', []],
    ['no hash', ['--step', 'switchover/default']],
    ['no step', ['--plan-hash', plan.hash]],
  ])('approve with %s fails and prints the pending step and plan', async (_, options) => {
    const told: RecordedControl[] = [];
    const client = { get: () => Promise.resolve(fakeRun([waiting()], told)) };
    const { code, stderr } = await rollgate(['approve', 'orders', ...options], { client });
    expect(code).toBe(2);
    expect(told).toEqual([]);
    expect(stderr).toContain(`switchover/default (Switch over from pg-1) of plan ${plan.hash}`);
    expect(stderr).toContain(`rollgate approve orders --step switchover/default --plan-hash ${plan.hash}`);
  });

  it('reports why the run rejected a request', async () => {
    const refusal = new RollgateError(
      'CONTROL_REFUSED',
      'resume refused: the run is not paused',
      'See status.',
    );
    const client = { get: () => Promise.resolve(fakeRun([rolling()], [], refusal)) };
    const { code, stderr } = await rollgate(['resume', 'orders'], { client });
    expect(code).toBe(1);
    expect(stderr).toContain('error CONTROL_REFUSED: resume refused: the run is not paused');
  });

  it('exits with 6 if the cluster has no run', async () => {
    expect((await rollgate(['abort', 'orders'], { client: { get: noRun } })).code).toBe(6);
  });
});

describe('R-PROOF-1: report', () => {
  it('writes the artifacts of a run in progress and prints their paths', async () => {
    const client = { get: () => Promise.resolve(fakeRun([rolling()])) };
    const { code, stdout } = await rollgate(['report', 'orders', '--out', directory], { client });
    expect(code).toBe(0);
    const paths = stdout.trim().split('\n');
    expect(paths.map((p) => p.slice(p.lastIndexOf('/') + 1))).toEqual([
      'summary.json',
      'summary.txt',
      'report.html',
    ]);
    expect(JSON.parse(readFileSync(paths[0] ?? '', 'utf8'))).toMatchObject({ run: { outcome: 'running' } });
  });
});

describe('list', () => {
  const listed = {
    workflowId: 'rollgate/orders',
    runId: 'r1',
    cluster: 'orders',
    system: 'postgres',
    kind: 'RollingUpgrade' as const,
    target: '17.10',
    phase: 'rolling',
    workflow: 'running',
    startedAt: '2026-01-01T00:00:00.000Z',
  };

  it('prints a table, or one JSON document per run', async () => {
    const client = { list: () => Promise.resolve([listed, { ...listed, runId: 'r2' }]) };
    const text = await rollgate(['list'], { client });
    expect(text.stdout.trim().split('\n')).toHaveLength(3);
    const lines = (await rollgate(['list', '-o', 'ndjson'], { client })).stdout.trim().split('\n');
    expect(lines.map((l) => (JSON.parse(l) as { runId: string }).runId)).toEqual(['r1', 'r2']);
  });

  it('lists formations alongside upgrades and accepts their phase as a filter', async () => {
    const formed = {
      ...listed,
      cluster: 'registry',
      kind: 'ClusterFormation' as const,
      target: 'a cluster from etcd-1',
      phase: 'forming',
    };
    const client = { list: () => Promise.resolve([formed, listed]) };
    const { code, stdout } = await rollgate(['list', '--phase', 'forming'], { client });
    expect(code).toBe(0);
    expect(stdout).toMatch(/^registry +postgres +a cluster from etcd-1 +forming +2026/m);
  });

  it('shows each outcome, including termination in Temporal', async () => {
    const ended = [
      { ...listed, phase: 'rolled-back', workflow: 'failed' },
      { ...listed, phase: 'rolling', workflow: 'terminated' },
    ];
    const { stdout } = await rollgate(['list'], { client: { list: () => Promise.resolve(ended) } });
    expect(stdout).toMatch(/ rolled-back +2026/);
    expect(stdout).toMatch(/ terminated while rolling +2026/);
    expect(stdout).not.toContain('failed');
  });

  it('passes its filters to the client', async () => {
    const asked: unknown[] = [];
    const client = {
      list: (filter: unknown) => {
        asked.push(filter);
        return Promise.resolve([]);
      },
    };
    await rollgate(['list', '--cluster', 'orders', '--phase', 'blocked', '--limit', '3'], { client });
    expect(asked).toEqual([{ cluster: 'orders', phase: 'blocked', limit: 3 }]);
  });
});

describe('doctor', () => {
  const fine: Check[] = [{ name: 'temporal', ok: true, observed: 'a server answers' }];
  const view = (reachable: boolean): ClusterView => ({
    cluster: 'orders',
    system: 'postgres',
    observedAt: '2026-01-01T00:00:00.000Z',
    positionUnit: 'bytes',
    obstacles: [],
    groups: [
      {
        id: 'default',
        primaries: ['pg-1'],
        epoch: { kind: 'known', value: 1 },
        durability: { kind: 'known', value: 'quorum' },
        nodes: [
          {
            id: 'pg-1',
            group: 'default',
            address: '127.0.0.1:5432',
            reachable: reachable
              ? { kind: 'known', value: true }
              : { kind: 'unknown', reason: 'connection refused' },
            role: { kind: 'known', value: 'primary' },
            version: { kind: 'known', value: '17.5' },
            serving: { kind: 'known', value: true },
            position: { kind: 'unknown', reason: 'not asked' },
            lag: { kind: 'known', value: 0 },
            inSync: { kind: 'known', value: true },
            upstream: { kind: 'known', value: undefined },
            epoch: { kind: 'known', value: 1 },
            identity: { kind: 'known', value: '1' },
            inFlight: { kind: 'unknown', reason: 'not asked' },
            startedAt: { kind: 'unknown', reason: 'not asked' },
            stop: { verdict: 'unknown', evidence: '' },
          },
        ],
      },
    ],
  });

  it('succeeds if all checks pass and all nodes are healthy', async () => {
    const client = { diagnose: () => Promise.resolve(fine), inspect: () => Promise.resolve(view(true)) };
    const { code, stdout } = await rollgate(['doctor', '-f', file], { client });
    expect(code).toBe(0);
    expect(stdout).toBe(
      'ok    temporal: a server answers\nok    orders/pg-1: 127.0.0.1:5432, primary, version 17.5, epoch 1\n',
    );
  });

  it('fails with a remedy if a node is unreachable', async () => {
    const client = { diagnose: () => Promise.resolve(fine), inspect: () => Promise.resolve(view(false)) };
    const { code, stdout } = await rollgate(['doctor', '-f', file], { client });
    expect(code).toBe(1);
    expect(stdout).toMatch(/FAIL {2}orders\/pg-1: 127\.0\.0\.1:5432 .*: connection refused\n {6}Fix: /);
  });

  const accept = ['asynchronous-replication'];
  it.each([
    ['RollingUpgrade', { cluster: 'orders', to: '17.11', accept }],
    ['ClusterGrowth', { cluster: 'orders', add: ['pg-2'], accept }],
    ['StorageChange', { cluster: 'orders', to: { directory: '/srv/fast/{node}' }, accept }],
    ['ReleaseTrain', { to: '17.11', waves: [{ clusters: ['orders'] }], upgrade: { accept } }],
  ])('passes a risk acknowledged with --accept or in a %s document', async (kind, spec) => {
    const obstacle = { code: 'PG_ASYNCHRONOUS', message: 'commits wait for nobody', remedy: 'Let them.' };
    const seen = { ...view(true), obstacles: [{ ...obstacle, acceptAs: 'asynchronous-replication' }] };
    const client = { diagnose: () => Promise.resolve(fine), inspect: () => Promise.resolve(seen) };
    const doctor = (...more: string[]) => rollgate(['doctor', '-f', file, ...more], { client });
    const refused = await doctor();
    expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining('--accept asynch') as string });
    expect((await doctor('--accept', 'asynchronous-replication')).code).toBe(0);
    const accepting = join(directory, 'accepting.yaml');
    writeFileSync(
      accepting,
      JSON.stringify({ apiVersion: 'rollgate/v1', kind, metadata: { name: 'accepting' }, spec }),
    );
    expect(await doctor('-f', accepting)).toMatchObject({ code: 0, stderr: '' });
  });

  it.each([
    ['RollingUpgrade', { cluster: 'billing', to: '17.11', accept }],
    [
      'ReleaseTrain',
      {
        to: '17.11',
        only: { labels: { env: 'test' } },
        waves: [{ clusters: 'others' }],
        upgrade: { accept },
      },
    ],
  ])('does not apply the risks of a %s document to another cluster', async (kind, spec) => {
    const obstacles = [{ code: 'PG_ASYNCHRONOUS', message: 'asynchronous', remedy: '', acceptAs: accept[0] }];
    const client = {
      diagnose: () => Promise.resolve(fine),
      inspect: ({ name }: { name: string }) => Promise.resolve({ ...view(true), cluster: name, obstacles }),
    };
    const [orders = ''] = readFileSync(file, 'utf8').split('---');
    const billing = orders
      .replace('orders', 'billing, labels: { env: test }')
      .replaceAll(':543', ':643')
      .replaceAll('/srv', '/opt');
    const accepting = JSON.stringify({
      apiVersion: 'rollgate/v1',
      kind,
      metadata: { name: 'accepting' },
      spec,
    });
    const other = join(directory, 'billing.yaml');
    writeFileSync(other, `${billing}---\n${accepting}`);
    const { code, stdout } = await rollgate(['doctor', '-f', file, '-f', other], { client });
    expect(code).toBe(1);
    expect(stdout.match(/(?<=^FAIL +)\w+/gm)).toEqual(['orders']);
  });

  it('does not inspect nodes if no worker is running', async () => {
    const broken: Check[] = [{ name: 'workers', ok: false, observed: 'none', remedy: 'Start one.' }];
    const { code, stdout } = await rollgate(['doctor', '-f', file, '-o', 'json'], {
      client: { diagnose: () => Promise.resolve(broken) },
    });
    expect(code).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({
      ok: false,
      checks: [{ name: 'workers' }, { name: 'orders' }],
    });
  });
});
