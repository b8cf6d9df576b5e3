import { posix } from 'node:path';
import {
  type EffectContext,
  messageOf,
  type NodeHost,
  RollgateError,
  type ToolResult,
} from '../../../../core/index.js';
import { quoted } from '../../../shell/invocation.js';
import { loadScript } from '../../../shell/load-script.js';
import type { RunScript, ScriptsForHost } from '../../../shell/scripts.js';
import { HostConnection } from '../../../shell/settings.js';
import { createHostContext, summarizeStderr } from '../clone/host-context.js';
import { type JobHost, runJob, runScript, type ShortScript } from '../server/job.js';

const prelude = loadScript(import.meta.url, './environment.sh');

/** A database host or a dedicated host on which a backup tool runs. */
export interface BackupHost extends JobHost {
  /** Empty on a dedicated host. */
  readonly dataDir: string;
  /** Runs scripts that can call `as_root`. Absent if the host kind has no login. */
  readonly asLogin?: RunScript | undefined;
  readonly ctx: EffectContext;
}

export function databaseHost(scripts: ScriptsForHost, host: NodeHost, ctx: EffectContext): BackupHost {
  const { node, exec, lock } = host;
  const machine = HostConnection.default({ kind: 'local' }).safeParse(node.host['machine']).data;
  const asLogin = machine && node.host.kind === 'installed' ? scripts(machine).asLogin() : undefined;
  return { node, exec, lock, asLogin, ctx, dataDir: createHostContext(host, ctx).dataDir };
}

/** The host has no fencing token of its own, so it shares the `lock` of a database host. */
export function dedicatedHost(
  scripts: ScriptsForHost,
  { machine, user }: { readonly machine: HostConnection; readonly user: string },
  { lock, ctx }: Pick<BackupHost, 'lock' | 'ctx'>,
): BackupHost {
  const id = machine.kind === 'ssh' ? machine.destination.replace(/.*@/, '') : 'the backup host';
  const run: BackupHost['exec']['run'] = async (
    { artifact, executable, args, env, input = '', timeoutMs },
    context,
  ) => {
    try {
      const result = await scripts(machine).as(user)(
        'cd / && eval "$1" && input=$2 && shift 2 && printf %s "$input" | "$@"',
        [exportsOf(env), input, posix.join(artifact, executable), ...args],
        context,
        timeoutMs,
      );
      return { ...result, stdout: result.stdout.toString() };
    } catch (error) {
      context.signal.throwIfAborted();
      throw new RollgateError(
        'HOST_UNKNOWN',
        `could not run a command as ${user} on ${id}: ${messageOf(error)}`,
        'Check the host in settings.backup, and install the rules that `rollgate host-access` prints for it.',
      );
    }
  };
  return { node: { id }, exec: { run }, lock, ctx, dataDir: '', asLogin: scripts(machine).asLogin() };
}

const exportsOf = (env: ShortScript['env'] = {}): string =>
  Object.entries(env)
    .map(([name, value]) => `export ${name}=${quoted(value)}`)
    .join('\n');

const withEnvironment = ({ dataDir }: BackupHost, script: ShortScript): ShortScript => ({
  timeoutMs: 120_000,
  ...script,
  script: `${prelude}\n${script.script}`,
  env: { BACKUP_DATA_DIR: dataDir, BACKUP_EXPORTS: exportsOf(script.env) },
});

/** `purpose` completes "could not …". */
export function outputOf(
  { node }: BackupHost,
  purpose: string,
  { code, stdout, stderr }: ToolResult,
): string {
  if (code === 0) return stdout;
  throw new RollgateError(
    'BACKUP_FAILED',
    `could not ${purpose} on ${node.id}: ${summarizeStderr(stderr) || `exit code ${code}`}`,
    `Fix the error on ${node.id}, or correct settings.backup.`,
  );
}

export const runOnHost = async (host: BackupHost, purpose: string, script: ShortScript): Promise<string> =>
  outputOf(host, purpose, await runScript(host, withEnvironment(host, script), host.ctx));

export async function jobDirectory(host: BackupHost, cluster: string): Promise<string> {
  const parent = await runOnHost(host, 'find a directory for the backup job', {
    script: `for dir in "$1" "\${HOME-}"; do if [ -w "$dir" ]; then printf %s "$dir"; exit; fi; done
      echo "the home directory of $(id -un) is not writable" >&2; exit 1`,
    args: [host.dataDir && posix.dirname(host.dataDir)],
  });
  return `${parent}/.rollgate-backup-${cluster}`;
}

/** The job outlives the worker, and a retry waits for it. */
export async function runBackupJob(host: BackupHost, cluster: string, script: ShortScript): Promise<void> {
  const job = { ...withEnvironment(host, script), directory: await jobDirectory(host, cluster) };
  outputOf(host, `take a backup of ${cluster}`, await runJob(host, job, host.ctx));
}

/** Whether an earlier attempt has left a job whose result was not collected. */
export const hasBackupJob = async (host: BackupHost, cluster: string): Promise<boolean> =>
  (await runOnHost(host, 'check the backup job', {
    script: '[ ! -d "$1" ] || echo',
    args: [await jobDirectory(host, cluster)],
  })) !== '';
