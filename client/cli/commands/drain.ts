import { Command } from 'commander';
import { checkCluster, loadSpecs } from '../../../spec/index.js';
import type { Cli } from '../cli.js';
import { type AuditOptions, byOption, durationOption, fileOption, timeoutOption } from '../options.js';
import { exitCodeOf, exitCodes } from '../print-error.js';

/*
 * Implements `rollgate drain` and `rollgate rejoin`, which scripts call before and after they maintain a
 * node. `drain` starts a run (a Temporal workflow) that takes the node out of service and stays open until
 * `rejoin`. A rolling upgrade with `install: by-caller` also drains each node and waits for `rejoin`, so that
 * the user's own tools can install the new version.
 */

/** The time limits in milliseconds for the node (`within`) and for the whole command (`timeout`). */
interface TimeLimits {
  readonly within?: number;
  readonly timeout?: number;
}

interface DrainOptions extends TimeLimits {
  readonly file: readonly string[];
  readonly poll?: number;
  readonly accept?: readonly string[];
}

export function drainCommand(cli: Cli): Command {
  return new Command('drain')
    .description(
      'Take a node out of service for maintenance.\n\nUse this command before you update or repair a node with your own tools. Afterward, run "rollgate rejoin".\n\nStop the node only if the exit code is 0. If the drain fails, the node stays in service.',
    )
    .argument('<node>', 'Node ID from the cluster file')
    .addOption(fileOption('the Cluster document').makeOptionMandatory())
    .addOption(
      durationOption(
        '--within <duration>',
        'Time limit for in-flight requests to finish and replication lag to reach zero (default: 30s)',
      ),
    )
    .addOption(durationOption('--poll <duration>', 'Polling interval (default: 100ms)'))
    .option('--accept <name...>', 'Acknowledge risks, using the names shown in the failed checks')
    .addOption(timeoutOption())
    .action(
      cli.action(async (invocation, node: string, options: DrainOptions) => {
        const cluster = checkCluster(
          await loadSpecs(options.file, invocation.plugins),
          'Pass only the file of the cluster that contains the node.',
        );
        const { within: withinMs, poll: pollMs, accept } = options;
        const timeoutMs = commandTimeoutMs(options);
        if (cluster.policy?.approvals)
          invocation.log(
            `The cluster's policy may require an approval. Check with: rollgate status ${cluster.name}`,
          );
        const handle = await invocation.client.drain(
          { cluster, node, withinMs, pollMs, accept },
          { timeoutMs },
        );
        const { workflowId, runId } = handle;
        const rejoin = `rollgate rejoin ${cluster.name} ${node}`;
        invocation.data(
          { cluster: cluster.name, node, drained: true, workflowId, runId, rejoin },
          `${node} is drained and can be stopped.\nWhen the node is running again, return it to service with: ${rejoin}`,
        );
        return exitCodes.done;
      }),
    );
}

/**
 * Returns the timeout of the command, so that an unattended script never waits forever for a worker. The
 * default is the node's time limit plus ten minutes for the rest of the run.
 */
const commandTimeoutMs = ({ timeout, within = 60_000 }: TimeLimits): number => timeout ?? within + 600_000;

export function rejoinCommand(cli: Cli): Command {
  return new Command('rejoin')
    .description(
      'Return a drained node to service.\n\nExit code 0 means that the node is back in service. If the node fails to rejoin, it stays drained and you can repeat the command.',
    )
    .argument('<cluster>', 'Cluster name or workflow ID')
    .argument('<node>', 'ID of the drained node')
    .addOption(durationOption('--within <duration>', 'Time limit for the node to catch up (default: 60s)'))
    .option('--reason <text>', 'Reason to record in the run history')
    .addOption(byOption())
    .addOption(timeoutOption())
    .action(
      cli.action(async (invocation, cluster: string, node: string, options: TimeLimits & AuditOptions) => {
        const { within: withinMs, by, reason } = options;
        const timeoutMs = commandTimeoutMs(options);
        const state = await invocation.client.rejoin(cluster, node, { withinMs, timeoutMs, by, reason });
        invocation.data(
          { cluster: state.run.cluster, node, serves: true, runId: state.run.id },
          `${node} is back in service`,
        );
        // A drain finishes when its node rejoins. An upgrade continues with other nodes and has no outcome
        // yet.
        return 'drain' in state.spec ? exitCodeOf(state) : exitCodes.done;
      }),
    );
}
