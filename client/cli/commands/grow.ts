import { Command } from 'commander';
import { ClusterGrowthSpec, StorageChangeSpec } from '../../../core/spec.js';
import { growthMistakes, storageMistakes } from '../../../spec/cross-checks.js';
import type { Cli } from '../cli.js';
import { addConfirmOptions, type ConfirmOptions, loadCluster, confirmAndLaunch } from '../launch.js';
import { documentFromFlags, requireNodes } from '../document-from-flags.js';

/*
 * Implements `rollgate grow` and `rollgate change-storage`. Each builds the document for its run from flags,
 * so the user needs only a cluster file.
 */

interface GrowOptions extends ConfirmOptions {
  readonly seed?: string;
  readonly add?: readonly string[];
  readonly rebuild?: readonly string[];
  readonly synchronous?: boolean;
  readonly maxRate?: string;
  readonly restart?: boolean;
}

export function growCommand(cli: Cli): Command {
  const command = new Command('grow')
    .description(
      'Add nodes to a running cluster, or rebuild replicas.\n\nrollgate shows the plan, prompts for confirmation, starts the run and displays its progress.',
    )
    .argument('<file>', 'Cluster file, including the new nodes')
    .option(
      '--seed <node>',
      'Standalone server of a custom service to convert into the first member; requires downtime',
    )
    .option('--add <node...>', 'Empty nodes to add to the cluster')
    .option('--rebuild <node...>', 'Replicas to rebuild; their existing data is moved aside, not deleted')
    .option(
      '--synchronous',
      'Enable synchronous replication once the cluster has two replicas (default when starting from a single node)',
    )
    .option('--no-synchronous', 'Do not enable synchronous replication')
    .option('--max-rate <size>', 'Maximum amount of data to copy from the primary per second, such as 50MiB')
    .option(
      '--restart',
      'Restart every node at the end of the run, which requires two switchovers (default: restart only the new nodes)',
    );
  return addConfirmOptions(command).action(
    cli.gracefulAction(async (invocation, file: string, options: GrowOptions) => {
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
    }),
  );
}

interface StorageOptions extends ConfirmOptions {
  readonly directory?: string;
  readonly checksums?: boolean;
  readonly engine?: string;
  readonly nodes?: readonly string[];
  readonly feedFor?: string;
}

export function changeStorageCommand(cli: Cli): Command {
  const command = new Command('change-storage')
    .description(
      'Move a running cluster to new storage, node by node.\n\nrollgate shows the plan, prompts for confirmation, starts the run and displays its progress.',
    )
    .argument('<file>', 'Cluster file')
    .option('--directory <path>', 'New data directory on each host; {node} is replaced with the node ID')
    .option('--checksums', 'Enable data checksums')
    .option('--engine <name>', 'Storage engine of a custom service, as named by its adapter')
    .option('--nodes <node...>', 'Nodes to change (default: all)')
    .option(
      '--feed-for <duration>',
      'How long to replicate live writes to the new storage before comparing it with the old storage a second time (default: 1m)',
    );
  return addConfirmOptions(command).action(
    cli.gracefulAction(async (invocation, file: string, options: StorageOptions) => {
      const cluster = await loadCluster(invocation, file, 'StorageChange');
      const { checksums, engine, nodes, feedFor } = options;
      requireNodes(cluster, nodes ?? [], 'Pass node IDs from the cluster file to --nodes.');
      // Remove the trailing slash that shell completion adds.
      const to = { directory: options.directory?.replace(/(?<=.)\/$/, ''), checksums, engine };
      const fields = { name: 'change-storage', to, nodes, feedFor };
      const storageChange = documentFromFlags(StorageChangeSpec, storageMistakes, cluster, fields, options);
      return confirmAndLaunch(invocation, { cluster, storageChange }, 'Start this storage change?', options);
    }),
  );
}
