import type { Invocation } from '../../cli/cli.js';
import { type ConfirmOptions, loadCluster, confirmAndLaunch } from '../../cli/launch.js';
import { documentFromFlags } from '../../cli/document-from-flags.js';
import { storageDocument } from '../../../core/kinds/storage-change/spec.js';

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
  // Remove the trailing slash that shell completion adds.
  const to = { directory: options.directory?.replace(/(?<=.)\/$/, ''), checksums, engine };
  const fields = { name: 'change-storage', to, nodes, feedFor };
  const storageChange = documentFromFlags(storageDocument, cluster, fields, options);
  return confirmAndLaunch(invocation, { cluster, storageChange }, 'Start this storage change?', options);
}
