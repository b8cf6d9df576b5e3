import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { messageOf } from '../../../core/index.js';
import { environment } from '../../shell/environment.js';
import { loadScript } from '../../shell/load-script.js';
import { createScripts } from '../../shell/scripts.js';
import type { Layout } from './layout.js';

/* Runs the scripts of `guarded-ops.ts`, which expect a node's token file as descriptors 3 and 4. */

interface Exit {
  /** The exit code, or else the signal or error that ended the shell. */
  readonly code: number | string;
  readonly stderr: string;
}

const reopenToken = loadScript(import.meta.url, './reopen-token.sh');
const cannotReopenCode = 73;
const persistentShell = createScripts()({ kind: 'local' }).asLogin();
/** A script is never abandoned, because it must not open a descriptor that the worker has since reused. */
const uninterrupted = { signal: new AbortController().signal };
const noTimeoutMs = 2 ** 31 - 1;

/**
 * Prefers a persistent shell, because forking the large worker process blocks it for much longer than the script
 * takes. That shell needs access to the worker's descriptors under `/proc`, which macOS, for example, lacks.
 * @param files The worker's descriptors of the token file, for reading and for writing.
 */
export async function runWithToken(
  { token }: Layout,
  script: string,
  args: readonly string[],
  files: readonly number[],
): Promise<Exit> {
  const descriptor = `/proc/${process.pid}/fd/${String(files[0])}`;
  if (!existsSync(descriptor)) return spawnShell(script, args, files);
  const exit = await persistentShell(
    `${reopenToken}\n${script}`,
    [descriptor, token, ...args],
    uninterrupted,
    noTimeoutMs,
  ).catch((error: unknown) => ({ code: messageOf(error), stderr: '' }));
  return exit.code === cannotReopenCode ? spawnShell(script, args, files) : exit;
}

/** The shell inherits `files` as descriptors 3 and up. */
export const spawnShell = (
  script: string,
  args: readonly string[],
  files: readonly number[],
): Promise<Exit> =>
  new Promise((done) => {
    const child = spawn('/bin/sh', ['-c', script, 'rollgate', ...args], {
      env: environment({}),
      stdio: ['ignore', 'ignore', 'pipe', ...files],
    });
    let stderr = '';
    child.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    child.once('error', (error) => done({ code: messageOf(error), stderr }));
    child.once('close', (code, signal) => done({ code: code ?? signal ?? '', stderr: stderr.trim() }));
  });
