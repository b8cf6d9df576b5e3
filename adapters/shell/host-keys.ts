import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { RollgateError } from '../../core/index.js';
import { buildInvocation } from './invocation.js';
import type { HostConnection } from './settings.js';

/*
 * This module uses `ssh` instead of `ssh-keyscan`, so that the ports, aliases and jump hosts in the SSH
 * configuration apply.
 */

type SshConnection = Extract<HostConnection, { kind: 'ssh' }>;

export interface HostKey {
  readonly type: string;
  readonly fingerprint: string;
  /** The text to append to the known hosts file. */
  readonly entry: string;
}

export function trySsh(
  connection: SshConnection,
  options: readonly string[] = [],
): Promise<{ readonly stdout: string; readonly failure?: string }> {
  const { program, args, env } = buildInvocation(connection, ['true']);
  return new Promise((resolve) => {
    execFile(
      program,
      ['-n', '-oLogLevel=ERROR', ...options, ...args],
      { env, timeout: 30_000 },
      (error, stdout, stderr) =>
        resolve({ stdout, ...(error && { failure: stderr.trim() || error.message }) }),
    );
  });
}

/** These options complete the key exchange on a new connection, but offer no credentials. */
const withoutLogin = ['-oControlPath=none', '-oPreferredAuthentications=none'];

/**
 * Returns the key of a host if SSH rejects it as unknown.
 * @throws HOST_UNKNOWN if the key has changed, is revoked or cannot be read.
 */
export async function findUnknownKey(connection: SshConnection): Promise<HostKey | undefined> {
  const { failure = '' } = await trySsh(connection, ['-oControlPath=none']);
  if (/IDENTIFICATION HAS CHANGED|REVOKED HOST KEY/.test(failure)) {
    throw new RollgateError(
      'HOST_UNKNOWN',
      `the SSH host key of ${connection.destination} has changed or is revoked:\n${failure}`,
      'rollgate never replaces a recorded key. If the host was reinstalled, verify its new key and remove the old one with "ssh-keygen -R HOST".',
    );
  }
  if (!failure.includes('Host key verification failed')) return undefined;
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-host-key-'));
  try {
    const file = join(directory, 'known_hosts');
    await writeFile(file, '');
    const attempt = await trySsh(connection, [
      ...withoutLogin,
      `-oUserKnownHostsFile="${file}"`,
      '-oStrictHostKeyChecking=accept-new',
    ]);
    const entry = await readFile(file, 'utf8');
    const [, type, key] = entry.split(/\s/);
    if (type === undefined || key === undefined) {
      throw new RollgateError(
        'HOST_UNKNOWN',
        `could not read the SSH host key of ${connection.destination}: ${attempt.failure ?? failure}`,
        `If the connection uses a jump host, accept its key first: ssh ${connection.destination} true`,
      );
    }
    const digest = createHash('sha256').update(key, 'base64').digest('base64');
    return { type, fingerprint: `SHA256:${digest.replace(/=+$/, '')}`, entry };
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** Appends a key to the known hosts file that SSH uses for the host, and returns the path of that file. */
export async function recordHostKey(connection: SshConnection, { entry }: HostKey): Promise<string> {
  const { stdout } = await trySsh(connection, ['-G']);
  // The value lists several paths, which can contain spaces.
  const configured = /^userknownhostsfile (.+?)(?: [~/]|$)/m.exec(stdout)?.[1] ?? '~/.ssh/known_hosts';
  const file = configured.replace(/^~/, () => userInfo().homedir);
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  const isUnterminated = existsSync(file) && /[^\n]$/.test(await readFile(file, 'utf8'));
  await appendFile(file, `${isUnterminated ? '\n' : ''}${entry}`, { mode: 0o600 });
  return file;
}
