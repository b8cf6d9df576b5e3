import { Command } from 'commander';
import type { Plan } from '../../../core/plan/plan.js';
import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import { RollingUpgradeSpec, VersionText } from '../../../core/spec.js';
import { hostSettings } from '../../../platforms/settings.js';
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
    .description('upgrade a cluster: show the plan, ask, run it and follow it')
    .argument('<file>', 'file with the Cluster')
    .requiredOption('--to <version>', 'the target version, such as 17.10')
    .option(
      '--downgrade',
      'the version may be older than the one that runs, where the system can go back to it',
    )
    .option('--restart', 'at the end every node is restarted once more from what lies on its disk');
  return addAskedOptions(command).action(
    cli.action(
      async (run, file: string, options: UpgradeOptions) => {
        const cluster = await clusterIn(run, file, 'RollingUpgrade');
        if (!VersionText.safeParse(options.to).success) {
          throw new RollgateError('USAGE', `"${options.to}" is no version`, 'Use one such as --to 17.10.');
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
        return upgradeAsked(run, cluster, RollingUpgradeSpec.parse(about), options.yes);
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
  isAgreed = false,
): Promise<number> {
  let plan: Plan | undefined;
  const ended = await runAsked(run, cluster, {
    question: upgrade.downgrade ? `Take it back to ${upgrade.to}?` : 'Start this upgrade?',
    isAgreed,
    plan: async () => (plan = await run.client.plan(cluster, upgrade)),
    start: (expectPlan) => run.client.start({ cluster, upgrade, expectPlan }),
  });
  if (ended !== exitCodes.done) return ended;
  if (!upgrade.downgrade && plan?.rollback === undefined && plan?.pointOfNoReturn === undefined)
    run.log(`to go back, also days later: rollgate rollback ${cluster.name}`);
  const holds = upgrade.downgrade ? holdsOf(cluster) : [];
  if (holds.length > 0)
    run.log(
      `an ordinary update of packages would bring the newer version again; on each node: ${holds.join('; ')}`,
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
