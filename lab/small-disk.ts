import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../core/index.js';

const run = promisify(execFile);

/** A size-limited tmpfs for disk-full tests. */
export interface SmallDisk {
  /** The path, which is valid for processes of the current user, or for all users if root mounted it. */
  readonly path: string;
  resize(bytes: number): Promise<void>;
  /** Unmounts the file system and discards its contents. No process may still be using it. */
  remove(): Promise<void>;
}

/**
 * Mounts a tmpfs. For a user other than root, a helper process holds the mount in a private namespace, and
 * the path leads through its `/proc` entry: https://man7.org/linux/man-pages/man7/user_namespaces.7.html
 * @throws Error if neither mounting nor user namespaces are permitted
 */
export async function makeSmallDisk(bytes: number): Promise<SmallDisk> {
  const mountPoint = await mkdtemp(join(tmpdir(), 'rollgate-disk-'));
  try {
    return process.getuid?.() === 0
      ? await mountAsRoot(mountPoint, bytes)
      : await mountInNamespace(mountPoint, bytes);
  } catch (error) {
    await rm(mountPoint, { recursive: true });
    throw new Error(
      `could not mount a tmpfs (${messageOf(error)}): it needs Linux, and either root with permission to mount or unprivileged user namespaces (sysctl kernel.unprivileged_userns_clone, kernel.apparmor_restrict_unprivileged_userns)`,
      { cause: error },
    );
  }
}

/** An unprivileged remount fails unless it also specifies the type and source. */
const mountArguments = (mountPoint: string, bytes: number, remount: boolean): string[] => [
  '-t',
  'tmpfs',
  '-o',
  `${remount ? 'remount,' : ''}size=${bytes},mode=0755`,
  'none',
  mountPoint,
];

async function mountAsRoot(mountPoint: string, bytes: number): Promise<SmallDisk> {
  await run('mount', mountArguments(mountPoint, bytes, false));
  return {
    path: mountPoint,
    resize: async (size) => {
      await run('mount', mountArguments(mountPoint, size, true));
    },
    remove: async () => {
      await run('umount', [mountPoint]);
      await rm(mountPoint, { recursive: true });
    },
  };
}

async function mountInNamespace(mountPoint: string, bytes: number): Promise<SmallDisk> {
  const script = 'mount "$@" && echo ready && exec cat';
  const helper = spawn(
    'unshare',
    [
      '--user',
      '--map-root-user',
      '--mount',
      'sh',
      '-c',
      script,
      'sh',
      ...mountArguments(mountPoint, bytes, false),
    ],
    { stdio: ['pipe', 'pipe', 'pipe'] },
  );
  const pid = await waitForMount(helper);
  return {
    path: join(`/proc/${pid}/root`, mountPoint),
    resize: async (size) => {
      const inside = ['--preserve-credentials', '--target', String(pid), '--user', '--mount'];
      await run('nsenter', [...inside, 'mount', ...mountArguments(mountPoint, size, true)]);
    },
    remove: async () => {
      const exited = new Promise((resolve) => helper.once('exit', resolve));
      // The helper exits when its standard input closes, which also happens if this process dies.
      helper.stdin.end();
      await exited;
      await rm(mountPoint, { recursive: true });
    },
  };
}

function waitForMount(helper: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    let stderr = '';
    helper.stderr?.on('data', (chunk: Buffer) => {
      stderr += chunk.toString();
    });
    helper.once('error', reject);
    helper.once('exit', () => {
      reject(new Error(stderr.trim() || 'unshare exited'));
    });
    helper.stdout?.once('data', () => {
      resolve(helper.pid ?? 0);
    });
  });
}
