import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { chmod, chown, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  NodeSpec,
  type DirectoryArtifact,
  type EffectContext,
  type LaunchSpec,
} from '../../../../core/index.js';
import { digestDirectory } from '../../../../adapters/hosts/artifact-digest.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import type { JournalLine } from '../../../../adapters/hosts/records/journal.js';

/* A fixture for local host tests: one node in a temporary directory, with a shell script as its server. */

export const isRoot = process.getuid?.() === 0;
/** The server runs as `nobody` if the tests run as root, and otherwise as the current user. */
export const runAs = isRoot ? 'nobody' : undefined;
export const nobody = isRoot
  ? { uid: Number(execFileSync('id', ['-u', 'nobody'])), gid: Number(execFileSync('id', ['-g', 'nobody'])) }
  : undefined;

/**
 * A minimal server that writes its PID and environment to the data directory and exits on SIGTERM. Mode `die`
 * fails at startup, and mode `deaf` ignores SIGTERM.
 */
const server = `#!/bin/sh
# version VERSION
case "$1" in
  die) echo "first words"; echo "cannot open the moon" >&2; exit 3 ;;
  deaf) trap '' TERM ;;
  *) trap 'rm -f server.pid; exit 0' TERM ;;
esac
env > env.txt
echo "$$" > server.pid
echo "serving VERSION"
while :; do sleep 0.05; done
`;

export interface ServerFixture {
  readonly directory: string;
  readonly node: NodeSpec;
  readonly dataDir: string;
  readonly log: string;
  readonly ctx: EffectContext;
  readonly host: ReturnType<typeof createLocalHost>;
  artifact(version: string): Promise<DirectoryArtifact>;
  launch(mode?: 'serve' | 'die' | 'deaf'): LaunchSpec;
  /** Installs `version`, which defaults to 1.0. */
  install(version?: string): Promise<void>;
  journal(): Promise<JournalLine[]>;
  actions(): Promise<string[]>;
  /** Starts the server directly, bypassing rollgate. */
  spawnForeign(mode?: 'serve' | 'deaf', cwd?: string): ChildProcess;
  /** Kills the remaining processes and removes all files. */
  dispose(): Promise<void>;
}

export async function serverFixture(): Promise<ServerFixture> {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-host-'));
  await chmod(directory, 0o755);
  const nodeDirectory = join(directory, 'node');
  const dataDir = join(nodeDirectory, 'data');
  await mkdir(dataDir, { recursive: true, mode: 0o755 });
  await chmod(dataDir, 0o700);
  if (nobody) await chown(dataDir, nobody.uid, nobody.gid);
  const host = createLocalHost();
  const settings = { kind: 'local', directory: nodeDirectory, ...(runAs && { runAs }) };
  const node = NodeSpec.parse({ id: 'n-1', address: '127.0.0.1:1', host: settings });
  const ctx: EffectContext = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'run-1',
  };
  const foreign: ChildProcess[] = [];

  const artifact = async (version: string): Promise<DirectoryArtifact> => {
    const path = join(directory, `server-${version}`);
    await mkdir(join(path, 'bin'), { recursive: true });
    await writeFile(join(path, 'bin', 'server'), server.replaceAll('VERSION', version));
    for (const [name, mode] of [
      ['', 0o755],
      ['bin', 0o755],
      ['bin/server', 0o755],
    ] as const) {
      await chmod(join(path, name), mode);
    }
    return { path, sha256: await digestDirectory(path) };
  };
  const launch = (mode: 'serve' | 'die' | 'deaf' = 'serve'): LaunchSpec => ({
    executable: 'bin/server',
    args: [mode],
    env: { GREETING: 'hello' },
    stopSignal: 'SIGTERM',
    pidFile: 'server.pid',
    startFile: 'env.txt',
  });
  const journal = async () => {
    const text = await readFile(join(nodeDirectory, 'rollgate', 'journal.ndjson'), 'utf8').catch(() => '');
    return text
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as JournalLine);
  };

  return {
    directory,
    node,
    dataDir,
    log: join(nodeDirectory, 'log', 'node.log'),
    ctx,
    host,
    artifact,
    launch,
    install: async (version = '1.0') =>
      host(node).software.install(version, await artifact(version), launch(), ctx),
    journal,
    actions: async () => (await journal()).map((line) => line.action),
    spawnForeign(mode = 'serve', cwd = dataDir) {
      const program = join(directory, 'server-1.0', 'bin', 'server');
      const child = spawn(program, [mode], { cwd, stdio: 'ignore', ...nobody });
      foreign.push(child);
      return child;
    },
    async dispose() {
      const status = await host(node).lifecycle.status(launch(), ctx);
      if (status.kind === 'running') process.kill(status.pid, 'SIGKILL');
      for (const child of foreign) child.kill('SIGKILL');
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}
