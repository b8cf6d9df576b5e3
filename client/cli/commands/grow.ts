import { Command } from 'commander';
import type { ZodType } from 'zod';
import { RollgateError } from '../../../core/errors.js';
import { ClusterGrowthSpec, type ClusterSpec, StorageChangeSpec } from '../../../core/spec.js';
import { growthMistakes, type Mistake, storageMistakes } from '../../spec/node-lists.js';
import { addAskedOptions, type AskedOptions, clusterIn, runAsked } from '../asked-run.js';
import type { Cli } from '../cli.js';

interface GrowOptions extends AskedOptions {
  readonly add?: readonly string[];
  readonly rebuild?: readonly string[];
  readonly synchronous?: boolean;
  readonly maxRate?: string;
  readonly restart?: boolean;
}

export function growCommand(cli: Cli): Command {
  const command = new Command('grow')
    .description(
      'add nodes to a running cluster, or make replicas anew: show the plan, ask, run it and follow it',
    )
    .argument('<file>', 'file with the Cluster, the new nodes too')
    .option('--add <node...>', 'nodes without data that become members')
    .option('--rebuild <node...>', 'replicas that are made anew; their data is set aside')
    .option(
      '--synchronous',
      'commits wait for a replica as soon as there are two; the default for a single node',
    )
    .option('--no-synchronous', 'commits that wait for no replica go on so')
    .option('--max-rate <size>', 'how much a copy may read from the primary in a second, such as 50MiB')
    .option('--restart', 'restart every node at the end, with two switchovers; default: only the new nodes');
  return addAskedOptions(command).action(
    cli.action(
      async (run, file: string, options: GrowOptions) => {
        const cluster = await clusterIn(run, file, 'ClusterGrowth');
        const { add = [], rebuild = [], synchronous, maxRate, restart } = options;
        requireNodes(
          cluster,
          [...add, ...rebuild],
          `Write each new node into nodes of ${file}, like those that are there.`,
        );
        const fields = { name: 'grow', add, rebuild, synchronous, maxRate, restart };
        const growth = documentOf(ClusterGrowthSpec, growthMistakes, cluster, fields, options);
        return runAsked(run, cluster, {
          ...{ question: 'Start this growth?', isAgreed: options.yes },
          plan: () => run.client.planGrowth({ cluster, growth }),
          start: (expectPlan) => run.client.startGrowth({ cluster, growth, expectPlan }),
        });
      },
      { ownsInterrupt: true },
    ),
  );
}

interface StorageOptions extends AskedOptions {
  readonly directory?: string;
  readonly checksums?: boolean;
  readonly engine?: string;
  readonly nodes?: readonly string[];
  readonly feedFor?: string;
}

export function changeStorageCommand(cli: Cli): Command {
  const command = new Command('change-storage')
    .description(
      'move a running cluster to other storage, node by node: show the plan, ask, run it and follow it',
    )
    .argument('<file>', 'file with the Cluster')
    .option(
      '--directory <path>',
      "where the data is to lie, on each node's machine; {node} stands for its id",
    )
    .option('--checksums', 'the pages are to have checksums')
    .option('--engine <name>', 'of a service of your own: the kind of storage, as its adapter calls it')
    .option('--nodes <node...>', 'the nodes that change; default: all')
    .option(
      '--feed-for <duration>',
      'how long both storages of a node are fed before they are compared again; default: 1m',
    );
  return addAskedOptions(command).action(
    cli.action(
      async (run, file: string, options: StorageOptions) => {
        const cluster = await clusterIn(run, file, 'StorageChange');
        const { checksums, engine, nodes, feedFor } = options;
        requireNodes(cluster, nodes ?? [], 'Name some of these.');
        // A shell completes a directory with a slash.
        const to = { directory: options.directory?.replace(/(?<=.)\/$/, ''), checksums, engine };
        const fields = { name: 'change-storage', to, nodes, feedFor };
        const storageChange = documentOf(StorageChangeSpec, storageMistakes, cluster, fields, options);
        return runAsked(run, cluster, {
          ...{ question: 'Start this change?', isAgreed: options.yes },
          plan: () => run.client.planStorageChange({ cluster, storageChange }),
          start: (expectPlan) => run.client.startStorageChange({ cluster, storageChange, expectPlan }),
        });
      },
      { ownsInterrupt: true },
    ),
  );
}

function requireNodes({ name, nodes }: ClusterSpec, named: readonly string[], remedy: string): void {
  const ids = nodes.map((n) => n.id);
  const unknown = named.filter((id) => !ids.includes(id));
  if (unknown.length > 0)
    throw new RollgateError(
      'USAGE',
      `${name} has no node ${unknown.join(', ')}; it has ${ids.join(', ')}`,
      unknown.some((id) => id.includes(',')) ? 'Put spaces between nodes, not commas.' : remedy,
    );
}

/** The document that a command line stands for: each key has a flag of its name. @throws USAGE */
function documentOf<D>(
  schema: ZodType<D>,
  mistakesOf: (document: D) => readonly Mistake[],
  cluster: ClusterSpec,
  fields: { readonly name: string },
  { accept, approveBefore: before }: AskedOptions,
): D {
  const help = `rollgate ${fields.name} --help shows the flags.`;
  const parsed = schema.safeParse(
    { ...fields, cluster: cluster.name, accept, approvals: { before } },
    { reportInput: true },
  );
  if (!parsed.success) {
    const wrong = parsed.error.issues.map(({ path, input, message }) => {
      const flag = String(path.at(-1)).replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`);
      return `--${flag} is ${JSON.stringify(input)}; needs ${message}`;
    });
    throw new RollgateError('USAGE', wrong.join('; '), help);
  }
  const [mistake] = mistakesOf(parsed.data);
  if (mistake) throw new RollgateError('USAGE', mistake.message, `${mistake.remedy}; ${help}`);
  return parsed.data;
}
