import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { EffectContext, NodeSpec } from '../../../../core/index.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { inspectProcess } from '../../../../adapters/hosts/local/process-facts.js';
import { endJob, type Job, runJob } from '../../../../adapters/systems/postgres/server/job.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const attempt = (token: number, signal = new AbortController().signal): EffectContext => ({
  signal,
  token,
  runId: 'r',
  heartbeat: () => undefined,
});

describe.each(['local', 'installed'])('R-SAGA-1: a job on a host of kind %s', (kind) => {
  const host = kind === 'local' ? createLocalHost() : createInstalledHost();
  let stub: StubHost;
  let node: NodeSpec;
  let job: Job;
  beforeEach(() => {
    stub = createStubHost();
    const { directory } = stub;
    mkdirSync(join(directory, 'data'));
    node = installedNode(stub, 'data', 'unit');
    if (kind === 'local') node = { ...node, host: { kind, directory } };
    stub.write('begun', '');
    job = {
      directory: join(directory, 'job'),
      args: [directory],
      env: { WORD: 'said' },
      script:
        'echo $$ >>"$1/begun"; until [ -e "$1/go" ]; do sleep 0.05; done; echo $WORD; printf bad >&2; exit 3',
    };
  });
  afterEach(async () => {
    await endJob(host(node), job.directory, attempt(9));
    stub.remove();
  });

  const begun = (): number[] => stub.read('begun').split('\n').slice(0, -1).map(Number);
  const untilBegun = () => expect.poll(begun, { timeout: 20_000 }).toHaveLength(1);
  const lives = async () => (await inspectProcess(Number(begun()[0]))) !== undefined;
  async function leave(reason: string): Promise<void> {
    const first = new AbortController();
    const running = runJob(host(node), job, attempt(1, first.signal));
    await untilBegun();
    first.abort(new Error(reason));
    await expect(running).rejects.toThrow(reason);
  }

  it('survives a worker shutdown and returns its result to the next attempt', async () => {
    await leave('WORKER_SHUTDOWN');
    const next = { ...attempt(2), heartbeat: () => void stub.write('go', '') };
    expect(await runJob(host(node), job, next)).toEqual({ code: 3, stdout: 'said\n', stderr: 'bad' });
    expect(begun()).toHaveLength(1);
    expect(existsSync(job.directory)).toBe(false);
  });

  it('is killed when the run cancels it', async () => {
    await leave('CANCELLED');
    expect(await lives()).toBe(false);
    expect(existsSync(job.directory)).toBe(false);
  });

  it('is killed before another job starts, but not by a superseded worker', async () => {
    await leave('TIMED_OUT');
    await expect(endJob(host(node), job.directory, attempt(0))).rejects.toMatchObject({
      code: 'EFFECT_OVERTAKEN',
    });
    expect(await lives()).toBe(true);
    expect(await runJob(host(node), { ...job, script: 'true' }, attempt(2))).toMatchObject({ code: 0 });
    expect(await lives()).toBe(false);
  });

  it.each([
    ['continues after an edit to its script', 'r', [], 3],
    ['is replaced if the arguments differ', 'r', ['more'], 0],
    ['is replaced by another run', 'other', [], 0],
  ])('that is identified by its arguments %s', async (_, runId, more, code) => {
    await leave('WORKER_SHUTDOWN');
    const edited = { ...job, script: 'true', args: [...job.args, ...more], isIdentifiedByArgs: true };
    const next = { ...attempt(2), runId, heartbeat: () => void stub.write('go', '') };
    expect(await runJob(host(node), edited, next)).toMatchObject({ code });
    expect(await lives()).toBe(false);
  });

  it('fails if it is killed without an exit code', async () => {
    await expect(runJob(host(node), { ...job, script: 'kill -9 0' }, attempt(1))).rejects.toThrow(
      'without an exit code',
    );
  });
});
