import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import type { TrainMessage } from '../../../core/train/state.js';
import { inCheckout } from '../../../lab/checkout.js';
import { freePort } from '../../../lab/free-port.js';
import { temporalAddress } from '../../support/client/temporal.js';

const patiently = { timeout: 180_000, interval: 500 };

it('R-TRAIN-4: a halt reaches a webhook and the metrics, by the commands that people type', async () => {
  const cwd = await mkdtemp(join(tmpdir(), 'rollgate-told-'));
  const [hook, metrics, nobody] = [await freePort(), await freePort(), await freePort()];
  const told: TrainMessage[] = [];
  const receiver = createServer((request, response) => {
    void json(request).then((message) => response.end(String(told.push(message as TrainMessage))));
  });
  await once(receiver.listen(hook, '127.0.0.1'), 'listening');
  const name = `t-${randomUUID().slice(0, 8)}`;
  const documents = `apiVersion: rollgate/v1
kind: ReleaseTrain
metadata: { name: ${name} }
spec: { to: '17.10', waves: [{ clusters: others }], lookEvery: 200ms, notify: [{ webhook: env:HOOK }] }
---
apiVersion: rollgate/v1
kind: Cluster
metadata: { name: ${name} }
spec:
  system: postgres
  settings: { user: postgres }
  nodes: [{ id: gone, address: '127.0.0.1:${nobody}', host: { kind: local, directory: ${cwd}/gone } }]
`;
  await writeFile(join(cwd, 'train.yaml'), documents);
  const env = { ...process.env, TEMPORAL_ADDRESS: temporalAddress(), HOOK: `http://127.0.0.1:${hook}/` };
  const command = (...args: string[]): string[] => [
    inCheckout('dist/client/cli/main.js'),
    ...args,
    '--task-queue',
    name,
  ];
  const rollgate = (...args: string[]) =>
    promisify(execFile)(process.execPath, command(...args), { cwd, env });
  const worker = spawn(process.execPath, command('worker', '--metrics', `127.0.0.1:${metrics}`), {
    cwd,
    env,
    stdio: 'ignore',
  });
  onTestFinished(async () => {
    if (worker.kill('SIGKILL')) await once(worker, 'exit');
    receiver.closeAllConnections();
    receiver.close();
    await rm(cwd, { recursive: true, force: true });
  });
  const halted = async (): Promise<string | undefined> => {
    const text = await (await fetch(`http://127.0.0.1:${metrics}/metrics`)).text();
    return /^rollgate_trains\{.*status="halted".*\} (\d+)$/m.exec(text)?.[1];
  };

  await expect.poll(halted, patiently).toBe('0');
  await expect(rollgate('worker', '--metrics', `127.0.0.1:${metrics}`)).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`metrics on 127.0.0.1:${metrics}`) as string,
  });
  await rollgate('start', '-f', 'train.yaml');
  await expect.poll(halted, patiently).toBe('1');
  await expect.poll(() => told.map((m) => m.kind), patiently).toEqual(['halted']);
  expect(told[0]?.text).toContain(`refused for ${name}`);
  expect(told[0]?.commands).toContain(`rollgate train resume ${name}`);

  await rollgate('train', 'skip', name, name, '--reason', 'it is gone');
  await rollgate('train', 'resume', name);
  await expect.poll(() => told.map((m) => m.kind), patiently).toEqual(['halted', 'wave-done', 'ended']);
  expect(told[2]?.text).toBe(`Release train ${name} finished with skipped clusters (1 cluster: 1 skipped)`);
});
