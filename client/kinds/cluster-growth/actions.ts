import { ClusterGrowthSpec, StorageChangeSpec } from '../../../core/spec.js';
import { growthMistakes, storageMistakes } from '../../../adapters/spec/cross-checks.js';
import type { Invocation } from '../../cli/cli.js';
import { type ConfirmOptions, loadCluster, confirmAndLaunch } from '../../cli/launch.js';
import { documentFromFlags, requireNodes } from '../../cli/document-from-flags.js';

interface GrowOptions extends ConfirmOptions {
  readonly seed?: string;
  readonly add?: readonly string[];
  readonly rebuild?: readonly string[];
  readonly synchronous?: boolean;
  readonly maxRate?: string;
  readonly restart?: boolean;
}

export async function grow(invocation: Invocation, file: string, options: GrowOptions): Promise<number> {
  const cluster = await loadCluster(invocation, file, 'ClusterGrowth');
  const { seed, add = [], rebuild = [], synchronous, maxRate, restart } = options;
  requireNodes(
    cluster,
    [seed ?? [], add, rebuild].flat(),
    `Add an entry for each new node to spec.nodes in ${file}.`,
  );
  const fields = {
    name: 'grow',
    ...(seed !== undefined && { seed }),
    add,
    rebuild,
    synchronous,
    maxRate,
    restart,
  };
  const growth = documentFromFlags(ClusterGrowthSpec, growthMistakes, cluster, fields, options);
  return confirmAndLaunch(invocation, { cluster, growth }, 'Apply this plan?', options);
}

interface StorageOptions extends ConfirmOptions {
  readonly directory?: string;
  readonly checksums?: boolean;
  readonly engine?: string;
  readonly nodes?: readonly string[];
  readonly feedFor?: string;
}

export async function changeStorage(
  invocation: Invocation,
  file: string,
  options: StorageOptions,
): Promise<number> {
  const cluster = await loadCluster(invocation, file, 'StorageChange');
  const { checksums, engine, nodes, feedFor } = options;
  requireNodes(cluster, nodes ?? [], 'Pass node IDs from the cluster file to --nodes.');
  // Remove the trailing slash that shell completion adds.
  const to = { directory: options.directory?.replace(/(?<=.)\/$/, ''), checksums, engine };
  const fields = { name: 'change-storage', to, nodes, feedFor };
  const storageChange = documentFromFlags(StorageChangeSpec, storageMistakes, cluster, fields, options);
  return confirmAndLaunch(invocation, { cluster, storageChange }, 'Start this storage change?', options);
}
