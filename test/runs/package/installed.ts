import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, inject, it, onTestFinished } from 'vitest';
import { createRollgateClient } from '../../../client/index.js';
import { type Plan, type RunState } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { inCheckout } from '../../../lab/checkout.js';

/* Helpers that install the npm package into a temporary project and test it as a user would run it. */

export const run = (file: string, argv: readonly string[], env: NodeJS.ProcessEnv, cwd: string) => {
  const child = spawn(file, argv, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
  const said = { stdout: '', stderr: '' };
  child.stdout.on('data', (chunk: Buffer) => (said.stdout += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (said.stderr += chunk.toString()));
  const ended = once(child, 'close').then(() => ({ code: child.exitCode, ...said }));
  return { child, said, ended };
};

/** Returns a minimal environment without references to the checkout. */
export const userEnv = (home: string) => ({
  PATH: [dirname(process.execPath), '/usr/bin', '/bin'].join(delimiter),
  HOME: home,
  TEMPORAL_ADDRESS: inject('temporalAddress'),
  TEMPORAL_NAMESPACE: 'default',
});
export const start = (folder: string, argv: readonly string[], env = {}) =>
  run(join(folder, 'node_modules', '.bin', 'rollgate'), argv, { ...userEnv(folder), ...env }, folder);

export const succeed = async (file: string, argv: readonly string[], cwd: string): Promise<void> => {
  const { code, stderr } = await run(file, argv, process.env, cwd).ended;
  if (code !== 0) throw new Error(`${file} ${argv.join(' ')}: ${stderr}`);
};

export const install = (packageSpec: string, folder: string, ...options: string[]): Promise<void> => {
  const flags = ['--prefer-offline', '--no-audit', '--no-fund', '--engine-strict'];
  return succeed('npm', ['install', packageSpec, '--prefix', folder, ...flags, ...options], folder);
};

export async function installPackageFile(project: string, ...options: string[]): Promise<void> {
  writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }');
  // `dist` is already built. Rebuilding it here would delete it while other tests are using it.
  await succeed('npm', ['pack', inCheckout(), '--ignore-scripts', '--pack-destination', project], project);
  const [file] = readdirSync(project).filter((name) => name.endsWith('.tgz'));
  if (file === undefined) throw new Error('npm pack has left no package file');
  // Neither the package nor its dependencies may need install scripts.
  await install(join(project, file), project, '--ignore-scripts', ...options);
}

/** Registers tests that run the package installed in `folder` against a real cluster. */
export function testInstalledPackage(folder: string): void {
  const installed = join(folder, 'node_modules', 'rollgate');
  // V8 coverage records which files each process executes.
  const startRollgate = (...argv: string[]) =>
    start(folder, argv, { NODE_V8_COVERAGE: join(folder, 'coverage') });
  const rollgate = (...argv: string[]) => startRollgate(...argv).ended;
  const name = `package-${Math.random().toString(36).slice(2, 10)}`;
  let sample: SampleCluster | undefined;
  let worker: ReturnType<typeof startRollgate> | undefined;
  const specs = () => ['-f', join(sample?.directory ?? '', 'cluster.yaml'), '-f', 'upgrade.yaml'];
  const onQueue = ['--task-queue', name, '-o', 'json'];
  const startWorker = async (): Promise<void> => {
    worker = startRollgate('worker', '--task-queue', name);
    for (let tries = 0; !worker.said.stderr.includes('worker started'); tries++) {
      if (tries > 3000 || worker.child.exitCode !== null) throw new Error(`no worker: ${worker.said.stderr}`);
      await delay(100);
    }
  };
  const stopWorker = async () => {
    worker?.child.kill('SIGTERM');
    return worker?.ended;
  };

  beforeAll(async () => {
    sample = await createSampleCluster({ name });
    const probe = { writers: 4, interval: '50ms' };
    const spec = { cluster: name, to: '17.10', soak: '500ms', onFailure: 'rollback', probe };
    const document = { apiVersion: 'rollgate/v1', kind: 'RollingUpgrade', metadata: { name: 'u' }, spec };
    writeFileSync(join(folder, 'upgrade.yaml'), JSON.stringify(document));
    // The worker reads its version at startup, so this makes the first worker appear to be an older release.
    const manifest = join(installed, 'package.json');
    const original = readFileSync(manifest, 'utf8');
    writeFileSync(manifest, original.replace(/"version": "[^"]+"/, '"version": "0.0.1"'));
    await startWorker();
    writeFileSync(manifest, original);
  });
  afterAll(async () => {
    if (worker?.child.exitCode === null) worker.child.kill('SIGKILL');
    await worker?.ended;
    await sample?.destroy();
  });

  /** Restarts the worker while a command is watching the run. */
  const upgradeWorker = async (): Promise<void> => {
    // `rollgate status` would take seconds of CPU time for each poll.
    const { connection, namespace } = await connectTemporal();
    onTestFinished(() => connection.close());
    const client = createRollgateClient({ connection, namespace, taskQueue: name });
    const statuses = async () => (await (await client.get(name)).status()).nodes.map((n) => n.status);
    await expect.poll(statuses, { interval: 500, timeout: 900_000 }).toContain('complete');
    expect(await stopWorker()).toMatchObject({ code: 0 });
    await startWorker();
  };

  it('R-PLAN-1: plans and runs an upgrade without losing writes while rollgate is upgraded', async () => {
    const planned = await rollgate('plan', ...specs(), ...onQueue);
    expect(planned).toMatchObject({ code: 0, stderr: '' });
    const plan = JSON.parse(planned.stdout) as Plan;
    expect(plan).toMatchObject({ kind: 'possible', cluster: name, target: '17.10' });

    const hash = ['--plan-hash', plan.hash, '--wait', '--timeout', '15m'];
    const [started] = await Promise.all([
      rollgate('start', ...specs(), ...onQueue, ...hash),
      upgradeWorker(),
    ]);
    expect(started.code, started.stderr).toBe(0);
    const { run, status, writes } = JSON.parse(started.stdout) as RunState;
    expect(status).toMatchObject({ kind: 'ended', outcome: 'completed' });
    expect(writes).toMatchObject({ lost: 0 });
    expect(writes?.acknowledged).toBeGreaterThan(100);

    if (!sample) throw new Error('there is no cluster');
    expect((await rollgate('status', name, ...onQueue)).stdout).toContain(run.id);
    const nodes = await inspectNodes(sample);
    expect(nodes.map((n) => n.version)).toEqual(['17.10', '17.10', '17.10']);
    const artifacts = readdirSync(join(folder, 'artifacts', run.id));
    expect(artifacts).toEqual(expect.arrayContaining(['summary.json', 'summary.txt', 'report.html']));
    expect((await rollgate('plan', ...specs(), ...onQueue)).code).toBe(10);
  });

  it('the worker exits on SIGTERM, and no process ran code from outside the installation', async () => {
    expect(await stopWorker()).toMatchObject({ code: 0, stdout: '' });
    const coverage = join(folder, 'coverage');
    const executed = readdirSync(coverage).flatMap((file) => {
      const { result } = JSON.parse(readFileSync(join(coverage, file), 'utf8')) as {
        result: { url: string }[];
      };
      return result.map(({ url }) => url).filter((url) => url.startsWith('file:'));
    });
    const packageUrl = pathToFileURL(installed).href;
    for (const entry of ['client/cli/main.js', 'worker/index.js', 'activities/probe/main.js']) {
      expect(executed).toContain(`${packageUrl}/dist/${entry}`);
    }
    expect(executed.filter((url) => !url.startsWith(pathToFileURL(folder).href))).toEqual([]);
  });
}
