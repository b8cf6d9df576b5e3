import { type Pair, RollgateError } from '../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import {
  changeHost,
  type CloneJob,
  hostScriptError,
  linesOf,
  type HostContext,
  runChecked,
  realPath,
  runCloneJob,
  summarizeStderr,
} from '../clone/host-context.js';

/*
 * Manages `<data>.rollgate-major`, the working directory on each target host of a major upgrade from a
 * physical standby. Its state files let any worker resume or roll back the upgrade.
 *
 * This kind of major upgrade clones the source primary onto a target host, promotes the clone, and runs
 * `pg_upgrade` on it. Logical replication then delivers the source's later changes. Until the cutover, the
 * target is fenced, which means that applications cannot use it.
 */

const workScript = loadScript(import.meta.url, './work.sh');
const statusScript = loadScript(import.meta.url, './status.sh');
const claimScript = loadScript(import.meta.url, './claim.sh');

/**
 * The progress on a target host. The optional properties are state files, which accumulate in this order:
 *
 *   future primary  mark, copied, attempted, position, promoted, logins, identity, whole
 *   spare clone     mark, copied (removed with the clone, after which the host continues as a replica)
 *   replica         mark, identity, whole
 *
 * `data` can be `ours` only after `identity`. Removing a host's data keeps `mark`, `attempted` and `condemned`.
 */
interface HostState {
  readonly hostCtx: HostContext;
  /** Whether the data directory is empty, was filled by this upgrade (`ours`), or contains other data. */
  readonly data: 'none' | 'ours' | 'others';
  /** The name of the upgrade that reserved the host while it had no data. */
  readonly mark?: string;
  /** Set when the base backup of the source is complete. */
  readonly copied?: string;
  /** Set when a promotion was attempted on this host. It remains after the clone is removed. */
  readonly attempted?: string;
  /** The promotion LSN. Once it is set, the clone cannot be used for another attempt. */
  readonly position?: string;
  readonly promoted?: string;
  /** The system identifier of the target cluster. */
  readonly identity?: string;
  /** A JSON array of the roles that the fence set to NOLOGIN. */
  readonly logins?: string;
  /**
   * Set when the target cluster is complete, after which it may have accepted writes. The value is the
   * source's replication mode.
   */
  readonly whole?: 'synchronous' | 'asynchronous';
  /**
   * Set when a rollback has found the target fenced and has unfenced the source, so that the data may be
   * deleted.
   */
  readonly condemned?: string;
}

export const upgradeMark = ({ source, destination }: Pair): string => `${source.name} to ${destination.name}`;

/**
 * Returns the host's state.
 * @param update A state file to write first, if the host is reserved.
 */
export async function syncHostState(
  hostCtx: HostContext,
  ...update: [] | [name: 'attempted' | 'identity' | 'whole' | 'condemned', value: string]
): Promise<HostState> {
  if (update.length > 0) await hostCtx.host.lock.claim(hostCtx.ctx);
  const output = await runChecked(hostCtx, 'read the upgrade state files', {
    script: statusScript,
    args: [hostCtx.dataDir, ...update],
  });
  const entries = linesOf(output).map((line) => /^(\S+) (.*)$/.exec(line)?.slice(1) ?? []);
  return { ...Object.fromEntries(entries), hostCtx } as HostState;
}

export const readHostStates = (hosts: readonly HostContext[]): Promise<HostState[]> =>
  Promise.all(hosts.map((hostCtx) => syncHostState(hostCtx)));

interface Claim {
  readonly oldBin: string;
  readonly newBin: string;
  readonly user: string;
  /** The tablespace directories. */
  readonly directories: readonly string[];
}

/** @throws SYSTEM_REFUSED if the host has data or is reserved by another upgrade. */
export async function reserveHost(hostCtx: HostContext, pair: Pair, claim: Claim): Promise<void> {
  const { oldBin, newBin, user, directories } = claim;
  const args = [hostCtx.dataDir, upgradeMark(pair), oldBin, newBin, user, ...directories];
  await changeHost(hostCtx, 'reserve the data directory for the upgrade', { script: claimScript, args });
}

/** Removes the working directory. Afterward, rollgate no longer deletes data on this host. */
export async function releaseHost(hostCtx: HostContext): Promise<void> {
  // Remove the mark last, so that a retry still finds an interrupted removal.
  const script = `${workScript}\n[ ! -d "$work" ] || { find "$work" -mindepth 1 -maxdepth 1 ! -name mark -exec rm -rf {} + && rm -rf "$work"; }`;
  await changeHost(hostCtx, "remove the upgrade's working directory", { script, args: [hostCtx.dataDir] });
}

/** The exit codes of `fail_with_log` in server.sh. */
const [exitRetryable, exitUnusable] = [75, 76];

/**
 * Runs a background job and returns its output. All jobs share one directory, so each terminates its
 * predecessor.
 * @throws MIGRATION_RESTART if the clone is unusable.
 * @throws SYSTEM_UNREACHABLE if a retry may succeed.
 * @throws SYSTEM_REFUSED for any other failure.
 */
export async function runStandbyJob(hostCtx: HostContext, purpose: string, job: CloneJob): Promise<string> {
  const { id, dataDir } = hostCtx;
  const result = await runCloneJob(hostCtx, `${await realPath(hostCtx, dataDir)}.rollgate-major/job`, job);
  if (result.code === 0) return result.stdout;
  const message = `could not ${purpose} on ${id}: ${summarizeStderr(result.stderr)}`;
  if (result.code === exitUnusable)
    throw new RollgateError('MIGRATION_RESTART', message, 'Retry the run to start over with a new copy.');
  // Exit codes from 128 mean that a signal terminated the script, which is also retried.
  if (result.code !== exitRetryable && result.code < 128) throw hostScriptError(id, purpose, result);
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    message,
    `Check that the source is running and reachable from ${id}, and that ${id} has free disk space. rollgate retries automatically.`,
  );
}
