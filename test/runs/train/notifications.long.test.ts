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

const polling = { timeout: 180_000, interval: 500 };

it('R-TRAIN-4: a train run from the CLI reports a halt to a webhook and in the metrics', async () => {
  const cwd = await mkdtemp(join(tmpdir(), 'rollgate-told-'));
  const [hook, metrics, closedPort] = [await freePort(), await freePort(), await freePort()];
  const messages: TrainMessage[] = [];
  const receiver = createServer((request, response) => {
    void json(request).then((message) => response.end(String(messages.push(message as TrainMessage))));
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
  nodes: [{ id: gone, address: '127.0.0.1:${closedPort}', host: { kind: local, directory: ${cwd}/gone } }]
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

  await expect.poll(halted, polling).toBe('0');
  await expect(rollgate('worker', '--metrics', `127.0.0.1:${metrics}`)).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`metrics on 127.0.0.1:${metrics}`) as string,
  });
  await rollgate('start', '-f', 'train.yaml');
  await expect.poll(halted, polling).toBe('1');
  await expect.poll(() => messages.map((m) => m.kind), polling).toEqual(['halted']);
  expect(messages[0]?.text).toContain(`refused for ${name}`);
  expect(messages[0]?.commands).toContain(`rollgate train resume ${name}`);

  await rollgate('train', 'skip', name, name, '--reason', 'it is gone');
  await rollgate('train', 'resume', name);
  await expect.poll(() => messages.map((m) => m.kind), polling).toEqual(['halted', 'wave-done', 'ended']);
  expect(messages[2]?.text).toBe(
    `Release train ${name} finished with skipped clusters (1 cluster: 1 skipped)`,
  );
});
