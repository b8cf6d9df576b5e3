import { type Pair, RollgateError } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import {
  changeHost,
  type CloneJob,
  hostScriptError,
  type HostContext,
  runForLines,
  realPath,
  runCloneJob,
  summarizeStderr,
} from '../clone/host-context.js';

/*
 * Manages `<data>.rollgate-major`, the working directory on each target host. Its state files let any worker
 * resume or roll back the upgrade.
 */

const workScript = `data_dir=$1\n${loadScript(import.meta.url, './work.sh')}`;
const statusScript = loadScript(import.meta.url, './status.sh');
const claimScript = loadScript(import.meta.url, './claim.sh');

/** The progress on a target host, in the order in which it is recorded. Replicas skip the clone and its promotion. */
type HostState = Awaited<ReturnType<typeof runStatusScript>>;

/** The stored names of the state files that the worker writes. */
const stateFiles = {
  promotionAttempted: 'attempted',
  systemId: 'identity',
  targetComplete: 'whole',
  deletionAllowed: 'condemned',
};

export const upgradeName = ({ source, destination }: Pair): string => `${source.name} to ${destination.name}`;

async function runStatusScript(hostCtx: HostContext, update: readonly string[]) {
  const args = [hostCtx.dataDir, ...update];
  const lines = await runForLines(hostCtx, 'read the upgrade state files', { script: statusScript, args });
  const stored = new Map(lines.map((line) => /^(\S+) (.*)$/.exec(line)).map((m) => [m?.[1], m?.[2]]));
  return {
    hostCtx,
    dataOrigin: stored.get('data') as 'none' | 'this-upgrade' | 'foreign',
    /** The name of the upgrade that reserved the host while it had no data. */
    reservedBy: stored.get('mark'),
    hasCompleteClone: stored.has('copied'),
    /** This remains set after the clone is removed. */
    wasPromotionAttempted: stored.has(stateFiles.promotionAttempted),
    /** Once this is set, the clone cannot be used for another attempt. */
    promotionLsn: stored.get('position'),
    isPromoted: stored.has('promoted'),
    /** The roles that the fence set to NOLOGIN. */
    fencedRolesJson: stored.get('logins'),
    /** The system identifier of the target cluster, which is recorded before the data directory is filled. */
    systemId: stored.get(stateFiles.systemId),
    /** A complete target cluster may have accepted writes. */
    isTargetComplete: stored.has(stateFiles.targetComplete),
    wasSourceSynchronous: stored.get(stateFiles.targetComplete) === 'synchronous',
    /** Set when a rollback has found the target fenced and has unfenced the source. */
    isDeletionAllowed: stored.has(stateFiles.deletionAllowed),
  };
}

/** Writes a state file if the host is reserved, and returns the resulting state. */
export async function recordOnHost(hostCtx: HostContext, name: keyof typeof stateFiles, value = 'yes') {
  await hostCtx.host.lock.claim(hostCtx.ctx);
  return runStatusScript(hostCtx, [stateFiles[name], value]);
}

export const readHostState = (hostCtx: HostContext): Promise<HostState> => runStatusScript(hostCtx, []);

export const readHostStates = (hosts: readonly HostContext[]): Promise<HostState[]> =>
  Promise.all(hosts.map(readHostState));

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
  const args = [upgradeName(pair), oldBin, newBin, user, ...directories];
  await changeHost(hostCtx, 'reserve the data directory for the upgrade', { script: claimScript, args });
}

/** Removes the working directory. Afterward, rollgate no longer deletes data on this host. */
export async function releaseHost(hostCtx: HostContext): Promise<void> {
  // Remove the reservation (`mark`) last, so that a retry still finds an interrupted removal.
  const script = `${workScript}\n[ ! -d "$work_dir" ] || { find "$work_dir" -mindepth 1 -maxdepth 1 ! -name mark -exec rm -rf {} + && rm -rf "$work_dir"; }`;
  await changeHost(hostCtx, "remove the upgrade's working directory", { script, args: [] });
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
