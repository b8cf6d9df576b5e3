import type { ClusterSpec, EffectContext, OfferedCapabilities } from '../../core/index.js';
import { messageOf, RollgateError } from '../../core/index.js';
import { type AdapterDependencies, invokeAdapter, settingsOf } from './adapter.js';
import { type AdapterResponse, requiredVerbs, type Verb } from './protocol.js';
import type { ProgramSettings } from './settings.js';

/** The capabilities of the adapter, the executable through which rollgate controls a custom service. */
export type Description = AdapterResponse<'describe'>;
export type Describe = (cluster: ClusterSpec, ctx: Pick<EffectContext, 'signal'>) => Promise<Description>;

/** Whether the adapter declares that its service does not have a feature. */
export const lacks = (
  description: Description,
  feature: NonNullable<Description['lacks']>[number],
): boolean => description.lacks?.includes(feature) === true;

/**
 * Returns a function that calls an adapter's `describe` operation once per cluster and caches the result.
 * Workers must be restarted to notice a changed executable.
 */
export function createDescriptions(deps: AdapterDependencies): Describe {
  const cache = new Map<string, Promise<Description>>();
  return (cluster, { signal }) => {
    const { adapter, runs, parameters, secrets } = settingsOf(cluster);
    // The key omits the nodes, because callers pass different subsets of the same cluster.
    const key = JSON.stringify([cluster.name, adapter, runs, parameters, secrets]);
    const cached = cache.get(key);
    // The first caller may be canceled, which kills its adapter process. Call the adapter again in that case.
    if (cached) return cached.catch(() => fetchDescription(deps, cluster, signal));
    const pending = fetchDescription(deps, cluster, signal);
    cache.set(key, pending);
    // Do not cache failures.
    pending.catch(() => cache.delete(key));
    return pending;
  };
}

/**
 * Calls `describe` through the first node that responds, and checks that all required operations are
 * implemented.
 */
async function fetchDescription(
  deps: AdapterDependencies,
  cluster: ClusterSpec,
  signal: AbortSignal,
): Promise<Description> {
  const failures: string[] = [];
  for (const { id } of cluster.nodes) {
    try {
      const description = await invokeAdapter(deps, cluster, id, 'describe', {}, { signal });
      if (lacks(description, 'leadership-transfer')) requireElections(cluster, description);
      const missing = requiredVerbs.filter(
        (verb) => verb !== 'describe' && !description.verbs.includes(verb),
      );
      if (missing.length === 0) return description;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `the adapter for cluster ${cluster.name} does not implement all required operations (missing: ${missing.join(', ')})`,
        'Implement each missing operation in the adapter, and list it under "verbs" in the "describe" response.',
      );
    } catch (error) {
      signal.throwIfAborted();
      // These errors concern the adapter or the worker, so another node would not help.
      if (error instanceof RollgateError && ['SYSTEM_REFUSED', 'SECRET_UNRESOLVED'].includes(error.code))
        throw error;
      failures.push(messageOf(error));
      // An adapter that runs on the worker would fail in the same way for every node.
      if (settingsOf(cluster).runs === 'worker') break;
    }
  }
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    failures.join('; '),
    'Test the adapter: rollgate adapter test -f <cluster file>',
  );
}

/** Rejects a declaration of missing leadership transfer if stopping the leader is unnecessary or unsafe. */
function requireElections({ name }: ClusterSpec, { verbs, acknowledges }: Description): void {
  const declares = `the adapter for cluster ${name} lists "leadership-transfer" under "lacks"`;
  if (verbs.includes('transfer')) {
    const remedy = 'Remove one of the two entries from the "describe" response.';
    throw new RollgateError('SYSTEM_REFUSED', `${declares}, but also "transfer" under "verbs"`, remedy);
  }
  if (acknowledges === 'quorum') return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${declares}, but does not report "acknowledges": "quorum", so stopping the leader could lose acknowledged writes`,
    'Report "acknowledges": "quorum" if a majority of the voters have every acknowledged write. Otherwise, implement "transfer".',
  );
}

/**
 * Converts an adapter's description to the capabilities that a plan can use. A verb is an adapter operation.
 */
export function offeredCapabilities(
  description: Description,
  { runs }: Pick<ProgramSettings, 'runs'>,
): OfferedCapabilities {
  const has = (verb: Verb): boolean => description.verbs.includes(verb);
  // `series` is the number of version components that identify a release series, and `order` lists the series
  // if their numbering has gaps. `understands` maps each series to its feature levels (cluster-wide protocol
  // or data format versions). `reversible` says whether an older release can run on a newer release's data.
  const { series, order, understands, reversible } = description.releases;
  const election = lacks(description, 'leadership-transfer') ? 'election' : undefined;
  return {
    versionRules: {
      seriesDepth: series,
      step: 'adjacent-series',
      // The error for an upgrade that skips a series.
      beyond: {
        code: 'VERSION_TOO_FAR',
        reason: `${description.system} cannot skip a release series, because old and new versions run side by side during a rolling upgrade`,
        remedy: `Upgrade to the next release series first (for example, from 2.x to 3.x before 4.x). If the version numbering has gaps, list the series under releases.order in the adapter's "describe" response.`,
        source: "the cluster's adapter",
      },
      // Adapters declare no defective releases or required intermediate versions.
      rows: [],
      ...(order && { order }),
      ...(reversible && { reversible }),
      ...(understands && { understands }),
    },
    switchover: has('transfer') ? 'transfer' : election,
    // `raise` and `lower` change the feature level.
    versionSwitch: has('raise') ? { kind: 'by-command', lowers: has('lower') } : undefined,
    // `unrestored` means that backups are not verified by a test restore. The adapter must run on the worker,
    // which could neither read nor verify a backup file on a node's host.
    backup: has('backup') && runs === 'worker' ? 'unrestored' : false,
    compare: has('compare'),
    // The continuous test writes during a run need only `write` and `read`, which every adapter implements.
    probe: true,
    // Only cluster growth has alternatives to learners and live membership changes.
    membership:
      has('add') &&
      has('promote') &&
      has('remove') &&
      !lacks(description, 'learners') &&
      !lacks(description, 'live-membership'),
    // `attach` points a replica at the primary, and `drain` moves partition leadership off a node before it
    // stops.
    ...(has('attach') && { attaches: true }),
    ...(has('drain') && { handsOver: true }),
    ...(lacks(description, 'replica-reads') && { noReplicaReads: true }),
    ...(lacks(description, 'learners') && { noLearners: true }),
    ...(lacks(description, 'live-membership') && { restartsAfterMembershipChange: true }),
  };
}
