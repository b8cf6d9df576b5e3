import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../../core/index.js';
import type { InPlaceJob, InPlaceLayout } from '../../../../core/ports/in-place.js';
import { loadScript } from '../../../shell/load-script.js';
import {
  changeHost,
  createHostContext,
  type HostContext,
  hostScriptError,
  runChecked,
  runCloneJob,
} from '../clone/host-context.js';
import type { GrowthDependencies } from '../growth/joiner.js';
import type { Supervisor, Version } from './supervisor.js';
import { outputLines } from '../../../shell/output.js';

/*
 * Each host records the progress of an in-place upgrade in `<old data directory>.rollgate-upgrade/state`, so that any
 * worker or run can continue it. README.md describes the protocol.
 */

export interface Upgrade {
  readonly deps: GrowthDependencies;
  readonly job: InPlaceJob;
  readonly clusters: Readonly<Record<Version, ClusterSpec>>;
  readonly supervisor: Supervisor;
  readonly ctx: EffectContext;
}

/** The replication settings of a node before the upgrade. */
export interface NodeRecord {
  readonly upstream?: NodeId | undefined;
  /** See upstream-alias.ts. */
  readonly upstreamAlias?: string | undefined;
  /** The node's `primary_slot_name`. */
  readonly slot?: string | undefined;
  /** The physical slots on the node. */
  readonly slots: readonly { readonly name: string; readonly reservesWal: boolean }[];
  /** The names of the node's logical slots and external WAL receivers. Earlier releases recorded neither. */
  readonly logicalSlots?: readonly string[];
  readonly receivers?: readonly string[];
  /** The effective `synchronous_standby_names` and its entry in postgresql.auto.conf, unless a supervisor sets it. */
  readonly rule?: { readonly value: string; readonly written?: string | undefined } | undefined;
}

/** The indexes that the new version invalidates. See indexes.ts. */
export interface StaleIndexes {
  /** The IDs of the release changes that identify the indexes. */
  readonly changes: readonly string[];
  /** Each affected database, with the `relfilenode` of the indexes that enforce a constraint. */
  readonly files: readonly (readonly [string, readonly number[]])[];
}

/** The OIDs of the most scanned tables in each database, the busiest first. See busy-tables.ts. */
export type BusyTables = readonly (readonly [database: string, oids: readonly number[]])[];

/** The facts that `prepare` stores on every host. */
export interface UpgradeRecord {
  readonly from: string;
  readonly to: string;
  readonly layout: InPlaceLayout;
  readonly oldSystemId: string;
  /** Whether the primary has subscriptions or the background workers of an extension. */
  readonly hasWorkers: boolean;
  /** The suffix of directories that are moved aside. */
  readonly suffix: string;
  readonly nodes: Readonly<Record<NodeId, NodeRecord>>;
  readonly staleIndexes?: StaleIndexes | undefined;
  readonly busyTables?: BusyTables | undefined;
}

/** The state files of a host, in the order in which they are written. None is removed before the upgrade ends. */
interface Progress {
  /** The old WAL directory if it cannot be renamed, as with a mount point. */
  readonly 'wal-volume'?: string;
  /** On the primary, the system identifier of the empty new cluster. */
  readonly initialized?: string;
  /** The node's `synchronous_standby_names` is overridden, in the new or the old version. */
  readonly 'relaxed-new'?: 'yes';
  readonly 'relaxed-old'?: 'yes';
  /** On the primary: all nodes are prepared, and failover is suspended. */
  readonly prepared?: 'yes';
  /** On the primary and the spare: the drained logical slots, in JSON. A retry replaces it until the node is fenced. */
  readonly slots?: string;
  /** The last checkpoint of the fenced old data. */
  readonly fenced?: string;
  /** On the primary and then on the spare: the spare has the shutdown checkpoint, and may take over. */
  readonly proven?: 'yes';
  /** The LSN at which the logical slots continue in the new data. */
  readonly 'first-lsn'?: string;
  /** The system identifier of the complete new data. */
  readonly converted?: string;
  /** The new data may be at the service's path. */
  readonly exposed?: 'yes';
  /** On the primary: the new version has started successfully. */
  readonly verified?: 'yes';
  /** This replica's vote on promoting the spare without the primary's host. */
  readonly takeover?: 'granted' | 'vetoed';
  /** The primary's decision is authoritative. On other nodes, it only stops the scripts of a superseded worker. */
  readonly decision?: 'open' | 'rollback';
  /** The new data is out of service. The value describes the old data. */
  readonly withdrawn?: 'intact' | 'unusable';
  /** On the spare: it is the old version's primary. */
  readonly promoted?: 'yes';
  readonly unfenced?: 'yes';
  /** Failover may be active again, so the planned roles no longer apply. Replicas record it for a lost primary. */
  readonly resumed?: 'yes';
  /** The data directory is ready for a base backup. */
  readonly emptied?: 'yes';
  readonly rebuilt?: 'yes';
  /** On the primary: only the cleanup of the hosts remains. */
  readonly finished?: 'yes';
  /** On the primary: an operator has confirmed that this unreachable replica was not promoted. */
  readonly [confirmation: `not-promoted-${string}`]: string | undefined;
}

export interface NodeState extends Progress {
  readonly id: NodeId;
  readonly hostCtx: HostContext;
  readonly record: UpgradeRecord;
  readonly 'work-dir': string;
  /** The old data is at its fenced path. */
  readonly moved?: 'yes';
  /** The files of a planned replica show a promotion on that version, whether or not its server is running. */
  readonly 'promoted-old'?: 'yes';
  readonly 'promoted-new'?: 'yes';
}

export const scriptNamed = (name: string): string => loadScript(import.meta.url, `./scripts/${name}.sh`);

const statusScript = scriptNamed('status');

export const hostOf = ({ deps, clusters, ctx }: Upgrade, id: NodeId, version: Version = 'old'): HostContext =>
  createHostContext(deps.host(nodeSpec(clusters[version], id)), ctx);

export const nodeIds = ({ job }: Upgrade): NodeId[] => job.cluster.nodes.map(({ id }) => id);

export const replicaIds = (upgrade: Upgrade): NodeId[] =>
  nodeIds(upgrade).filter((id) => id !== upgrade.job.layout.primary);

function parseState(hostCtx: HostContext, output: string): NodeState {
  const files = Object.fromEntries(
    outputLines(output).map((line) => line.split(/ (.*)/s) as [string, string]),
  );
  const record = JSON.parse(files['record'] ?? '') as UpgradeRecord;
  return { 'work-dir': '', ...files, id: hostCtx.id, hostCtx, record };
}

/** Returns `undefined` if no upgrade is in progress on the host. */
export async function readState(hostCtx: HostContext): Promise<NodeState | undefined> {
  const status = { script: statusScript, args: [hostCtx.dataDir] };
  const output = await runChecked(hostCtx, 'read the state of the upgrade', status);
  return output === '' ? undefined : parseState(hostCtx, output);
}

export const readStates = async (upgrade: Upgrade, ids = nodeIds(upgrade)): Promise<NodeState[]> =>
  (await allFinished(ids.map((id) => readState(hostOf(upgrade, id))))).filter((node) => node !== undefined);

export async function requireState(upgrade: Upgrade, id: NodeId): Promise<NodeState> {
  const state = await readState(hostOf(upgrade, id));
  if (state) return state;
  throw outOfOrder(`no major upgrade is prepared on ${id}`);
}

export const outOfOrder = (message: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    message,
    'Start the upgrade again. The new run finishes or rolls back the recorded upgrade.',
  );

/**
 * Writes a state file unless it exists, and returns the resulting state.
 * @param decision The decision that the host must have recorded.
 */
export async function recordOnce<Name extends keyof Progress>(
  { hostCtx }: Pick<NodeState, 'hostCtx'>,
  name: Name,
  value: NonNullable<Progress[Name]>,
  decision?: 'none',
): Promise<NodeState> {
  const update = { script: statusScript, args: [name, value, decision ?? ''] };
  return parseState(hostCtx, await changeHost(hostCtx, 'record the progress of the upgrade', update));
}

/** Runs a script as the host's background job, which terminates any different one. Returns the output. */
export async function runUpgradeJob(
  node: NodeState,
  purpose: string,
  script: string,
  ...args: string[]
): Promise<string> {
  const result = await runCloneJob(node.hostCtx, `${node['work-dir']}/job`, { script, args, isUrgent: true });
  if (result.code !== 0) throw hostScriptError(node.id, purpose, result);
  return result.stdout.trim();
}

/** Like `Promise.all`, but leaves no operation running when it rejects. */
export async function allFinished<T>(operations: readonly Promise<T>[]): Promise<T[]> {
  const [results] = await Promise.allSettled([Promise.all(operations), ...operations]);
  if (results.status === 'rejected') throw results.reason;
  return results.value;
}

export const isHostUnreachable = (error: unknown): error is RollgateError =>
  error instanceof RollgateError && error.code === 'HOST_UNKNOWN';

export async function onAvailable<Item, Result>(
  { ctx }: Upgrade,
  replicas: readonly Item[],
  operation: (replica: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  await allFinished(
    replicas.map(async (replica) => {
      try {
        results.push(await operation(replica));
      } catch (error) {
        if (!(error instanceof RollgateError) || error.code === 'EFFECT_OVERTAKEN') throw error;
        ctx.warn?.(`Continuing without a replica: ${messageOf(error)}`);
      }
    }),
  );
  return results;
}
