import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { processToken } from '../../../worker/embedded/lock.js';
import type { Status } from '../../../worker/embedded/protocol.js';
import { cacheDirectory, type Environment } from '../../../worker/embedded/state.js';
import { inCheckout } from '../../../lab/checkout.js';

export const main = inCheckout('dist/client/cli/main.js');

/** Creates a home directory for a user with no Temporal configuration. Its service is stopped after the test. */
export async function newUser(cli = main) {
  const home = await mkdtemp(join(tmpdir(), 'rollgate-embedded-'));
  // The path is too long for a socket address.
  const directory = join(home, 'state directory '.repeat(7).trim());
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    XDG_CACHE_HOME: join(cacheDirectory(), '..'),
    ROLLGATE_STATE_DIR: directory,
  };
  const rollgate = (command: string, variables: Environment = {}) =>
    new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) => {
      const options = { cwd: home, env: { ...env, ...variables } };
      execFile(process.execPath, [cli, ...command.split(' ')], options, (error, stdout, stderr) =>
        resolve({ code: error ? error.code : 0, stdout, stderr }),
      );
    });
  const succeed = async (command: string, variables?: Environment) => {
    const result = await rollgate(command, variables);
    expect(result.code, result.stdout + result.stderr).toBe(0);
    return result;
  };
  const status = async () =>
    JSON.parse((await succeed('embedded status -o json')).stdout) as Status & { running: boolean };
  onTestFinished(async () => {
    await succeed('embedded stop --force');
    await rm(home, { recursive: true });
  });
  return { home, directory, env, rollgate, succeed, status };
}

export const pidsOf = ({ pids }: Status): number[] =>
  [pids.workers, pids.server ?? [], pids.supervisor].flat();

export const expectGone = (pids: readonly number[]): Promise<void> =>
  expect
    .poll(async () => (await Promise.all(pids.map(processToken))).filter(Boolean), { timeout: 180_000 })
    .toEqual([]);
