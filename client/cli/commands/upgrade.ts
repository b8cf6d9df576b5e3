import { Command } from 'commander';
import type { Plan } from '../../../core/plan/plan.js';
import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import { RollingUpgradeSpec, VersionText } from '../../../core/spec.js';
import { hostSettings } from '../../../registry/settings.js';
import { addAskedOptions, type AskedOptions, clusterIn, runAsked } from '../asked-run.js';
import type { Cli, Invocation } from '../cli.js';
import { exitCodes } from '../print-error.js';

interface UpgradeOptions extends AskedOptions {
  readonly to: string;
  readonly downgrade?: boolean;
  readonly restart?: boolean;
}

export function upgradeCommand(cli: Cli): Command {
  const command = new Command('upgrade')
    .description(
      'Upgrade a cluster one node at a time (rolling upgrade).\n\nrollgate shows the plan, prompts for confirmation, starts the run and displays its progress. For a PostgreSQL major upgrade, use "rollgate major upgrade".',
    )
    .argument('<file>', 'Cluster file')
    .requiredOption('--to <version>', 'Target version, such as 17.10')
    .option(
      '--downgrade',
      'Allow a target version older than the running version, if the system supports the downgrade',
    )
    .option(
      '--restart',
      'Restart every node again at the end, to verify that it starts from its on-disk state',
    );
  return addAskedOptions(command).action(
    cli.action(
      async (run, file: string, options: UpgradeOptions) => {
        const cluster = await clusterIn(run, file, 'RollingUpgrade');
        if (!VersionText.safeParse(options.to).success) {
          throw new RollgateError(
            'USAGE',
            `invalid version "${options.to}"`,
            'Specify a version number, such as --to 17.10.',
          );
        }
        const { to, accept = [], approveBefore: before = [], downgrade, restart } = options;
        const about = {
          name: `to-${to}`,
          cluster: cluster.name,
          to,
          accept,
          approvals: { before },
          downgrade,
          restart,
        };
        return upgradeAsked(run, cluster, RollingUpgradeSpec.parse(about), options);
      },
      { ownsInterrupt: true },
    ),
  );
}

/** Run an upgrade that was read and agreed to, and say how to go on. @returns the exit code */
export async function upgradeAsked(
  run: Invocation,
  cluster: ClusterSpec,
  upgrade: RollingUpgradeSpec,
  options: Pick<AskedOptions, 'yes' | 'verbose'>,
): Promise<number> {
  let plan: Plan | undefined;
  const ended = await runAsked(run, cluster, {
    question: upgrade.downgrade ? `Downgrade ${cluster.name} to ${upgrade.to}?` : 'Start this upgrade?',
    options,
    plan: async () => (plan = await run.client.plan(cluster, upgrade)),
    start: (expectPlan) => run.client.start({ cluster, upgrade, expectPlan }),
  });
  if (ended !== exitCodes.done) return ended;
  if (!upgrade.downgrade && plan?.rollback === undefined && plan?.pointOfNoReturn === undefined)
    run.log(`To roll back this upgrade later, run: rollgate rollback ${cluster.name}`);
  const holds = upgrade.downgrade ? holdsOf(cluster) : [];
  if (holds.length > 0)
    run.log(
      `A routine package update would reinstall the newer version. To pin the current version, run on each host: ${holds.join('; ')}`,
    );
  return ended;
}

/** What keeps packages as they are. */
function holdsOf({ nodes }: ClusterSpec): readonly string[] {
  const holds = nodes.flatMap(({ host }) => {
    const installer = hostSettings.installed.safeParse(host).data?.package;
    if (installer?.kind === 'apt') return [`apt-mark hold ${installer.name}`];
    const lock = "dnf install -y 'dnf-command(versionlock)' && dnf versionlock add";
    return installer?.kind === 'dnf' ? [`${lock} ${installer.name}`] : [];
  });
  return [...new Set(holds)];
}
