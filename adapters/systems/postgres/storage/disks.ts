import { resolve } from 'node:path';
import {
  type ClusterSpec,
  type EffectContext,
  nodeSpec,
  RollgateError,
  type ToolResult,
} from '../../../../core/index.js';
import type { StorageView } from '../../../../core/ports/storage.js';
import type { WantedStorage } from '../../../../core/kinds/storage-change/spec.js';
import { loadScript } from '../../../shell/load-script.js';
import { createHostContext, runCloneJob, runUnchecked } from '../clone/host-context.js';
import type { ShortScript } from '../server/job.js';
import { serverOf } from '../server/primary.js';
import { settingsOf } from '../server/sessions.js';
import type { ReplicaDependencies } from '../upgrade/replica.js';

/* The script names appear in heartbeats and error messages. */

export type StorageDependencies = Pick<ReplicaDependencies, 'sessions' | 'host'>;

const shortScripts = [
  'status',
  'inspect',
  'log-in',
  'begin',
  'save-checksums',
  'compared-rows',
  'remove-state',
] as const;
const jobs = ['copy', 'prepare-copy', 'compare', 'start-shadow', 'stop-shadow', 'cut-over', 'drop'] as const;
type ScriptName = (typeof shortScripts | typeof jobs)[number];
const scripts = Object.fromEntries(
  [...shortScripts, ...jobs].map((name) => [name, loadScript(import.meta.url, `./${name}.sh`)]),
) as Record<ScriptName, string>;
type ScriptOptions = Omit<ShortScript, 'script' | 'args'>;

/**
 * A node's database sessions and scripts during one activity. Each script receives the data directory as its
 * first argument. All methods except `runUnchecked` return the output lines or throw.
 */
export type StorageServer = ReturnType<typeof storageServerFor>;

export function storageServerFor(
  deps: StorageDependencies,
  cluster: ClusterSpec,
  node: string,
  ctx: EffectContext,
) {
  const hostCtx = createHostContext(deps.host(nodeSpec(cluster, node)), ctx);
  const data = resolve(hostCtx.dataDir);
  const { user, database } = settingsOf(cluster);
  const run = (name: ScriptName, args: readonly string[], options: ScriptOptions = {}) =>
    runUnchecked(hostCtx, { script: scripts[name], args: [data, ...args], ...options });
  const requireOutput = (name: ScriptName, { code, stdout, stderr }: ToolResult): string[] => {
    if (code === 0) return stdout.split('\n').slice(0, -1);
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `storage operation "${name}" failed on ${node} with exit code ${code}: ${stderr.trim().slice(-1500)}`,
      `Fix the error on the host of ${node}, then retry.`,
    );
  };
  const runChecked = async (name: ScriptName, args: readonly string[], options?: ScriptOptions) =>
    requireOutput(name, await run(name, args, options));
  return {
    ...serverOf(deps.sessions, cluster, node),
    spec: nodeSpec(cluster, node),
    data,
    ctx,
    hostCtx,
    runUnchecked: run,
    runChecked,
    /** Checks the fencing token first. */
    async runChange(name: ScriptName, args: readonly string[], options?: ScriptOptions) {
      ctx.heartbeat({ node, kind: name });
      await hostCtx.host.lock.claim(ctx);
      return runChecked(name, args, options);
    },
    /** Runs a script as a background job, for work whose duration depends on the amount of data. */
    async runJob(name: ScriptName, args: readonly string[]) {
      ctx.heartbeat({ node, kind: name });
      const env = { PGUSER: user, PGDATABASE: database };
      // With `isIdentifiedByArgs`, a running backup is awaited even if a worker upgrade has changed the
      // script.
      const job = { script: scripts[name], args, env, isIdentifiedByArgs: name === 'copy' };
      const result = await runCloneJob({ ...hostCtx, dataDir: data }, `${data}.rollgate-storage-job`, job);
      return requireOutput(name, result);
    },
  };
}

export const requestedDirectory = ({ directory }: WantedStorage): string =>
  directory === undefined ? '' : resolve(directory);

/** Returns the requested checksum version as `pg_controldata` prints it, or an empty string for no change. */
export const requestedChecksums = ({ checksums }: WantedStorage): string =>
  checksums === undefined ? '' : String(Number(checksums));

/** Returns the stored identifier of a storage change. */
export const storageChangeId = (to: WantedStorage): string =>
  JSON.stringify({ directory: requestedDirectory(to) || undefined, checksums: to.checksums });

interface DiskState {
  /**
   * Which storage the node uses, and whether any part of a second one exists. For the requested change:
   *
   *   situation                             stage     serves  hasOther  isOldPartial
   *   not started                           none      old     false
   *   copying, or switched back             begun     old     true
   *   swapped, and a rollback is possible   cut-over  new     true
   *   deletion of the old one has started   cut-over  new     true      true
   *   finalized, or already as requested    none      new     false
   *
   * `serves` is relative to the request, so it can be `old` after the cutover of a different change.
   */
  readonly view: StorageView;
  readonly isCutOver: boolean;
  /**
   * The {@link storageChangeId} of the change in progress. Like the next two, it is empty if there is
   * none.
   */
  readonly changeId: string;
  readonly runId: string;
  /** The LSN at which the node's table checksums were last recorded. */
  readonly checksumsLsn: string;
}

/**
 * Reads the state from the host, even while the node is stopped. In the script's output, `location` is
 * `there` if the data is in the requested directory, `stage` is `none`, `begun` or `cut-over`, and
 * `checksums` is empty if the control file is unreadable.
 */
export async function readDisks(server: StorageServer, to: WantedStorage): Promise<DiskState> {
  const lines = await server.runChecked('status', [requestedDirectory(to)]);
  const [path = '', checksums = '', location, stage, ...stateFiles] = lines;
  const [changeId = '', runId = '', checksumsLsn = '', copiesComplete = ''] = stateFiles;
  const isCutOver = stage === 'cut-over';
  // After the cutover, an unreadable control file must not prevent a rollback from the broken storage.
  if (checksums === '' && !isCutOver) {
    throw new RollgateError(
      'HOST_UNKNOWN',
      `could not read ${path} with pg_controldata on ${server.node}`,
      'Install pg_controldata in the same directory as the postgres binary, and check the data directory in the cluster file.',
    );
  }
  const isWanted = location === 'there' && ['', checksums].includes(requestedChecksums(to));
  const pages = { '': 'not readable', '0': 'without checksums' }[checksums] ?? 'with checksums';
  const serves = isWanted || (isCutOver && changeId === storageChangeId(to)) ? 'new' : 'old';
  const hasOther = stage !== 'none';
  const isOldPartial = serves === 'new' && hasOther && copiesComplete === '';
  const name = `${path}, ${pages}`;
  const view: StorageView = { serves, name, hasOther, ...(isOldPartial && { isOldPartial }) };
  return { view, isCutOver, changeId, runId, checksumsLsn };
}
