import { Command } from 'commander';
import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import { RollingUpgradeSpec, VersionText } from '../../../core/spec.js';
import { hostSettings } from '../../../registry/settings.js';
import type { StartInput } from '../../run-start.js';
import type { Cli, Invocation } from '../cli.js';
import { addConfirmOptions, type ConfirmOptions, loadCluster, confirmAndLaunch } from '../launch.js';

interface UpgradeOptions extends ConfirmOptions {
  readonly to: string;
  readonly downgrade?: boolean;
  readonly restart?: boolean;
}

/** Creates `rollgate upgrade`, which builds a RollingUpgrade document from its flags and runs it. */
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
  return addConfirmOptions(command).action(
    cli.gracefulAction(async (invocation, file: string, options: UpgradeOptions) => {
      const cluster = await loadCluster(invocation, file, 'RollingUpgrade');
      if (!VersionText.safeParse(options.to).success) {
        throw new RollgateError(
          'USAGE',
          `invalid version "${options.to}"`,
          'Specify a version number, such as --to 17.10.',
        );
      }
      const { to, accept = [], approveBefore: before = [], downgrade, restart } = options;
      const name = `to-${to}`;
      const fields = { name, cluster: cluster.name, to, accept, approvals: { before }, downgrade, restart };
      return confirmAndUpgrade(invocation, { cluster, upgrade: RollingUpgradeSpec.parse(fields) }, options);
    }),
  );
}

/** Confirms and runs an upgrade or a downgrade. Returns the exit code. */
export function confirmAndUpgrade(
  invocation: Invocation,
  input: StartInput,
  options: ConfirmOptions,
): Promise<number> {
  const { cluster, upgrade } = input;
  const question = upgrade.downgrade ? `Downgrade ${cluster.name} to ${upgrade.to}?` : 'Start this upgrade?';
  // The callback returns the advice to print after a successful run.
  return confirmAndLaunch(invocation, input, question, options, (plan) => {
    // `plan.rollback` is set only if a downgrade is impossible or not known to work, and `pointOfNoReturn`
    // only if a step is irreversible. If both are absent, the upgrade can be rolled back.
    if (!upgrade.downgrade && plan.rollback === undefined && plan.pointOfNoReturn === undefined)
      return [`To roll back this upgrade later, run: rollgate rollback ${cluster.name}`];
    const pins = upgrade.downgrade ? pinCommands(cluster) : [];
    if (pins.length === 0) return [];
    return [
      `A routine package update would reinstall the newer version. To pin the current version, run on each host: ${pins.join('; ')}`,
    ];
  });
}

/** Returns the apt or dnf commands that pin the packages of a cluster at their installed version. */
function pinCommands({ nodes }: ClusterSpec): readonly string[] {
  const pins = nodes.flatMap(({ host }) => {
    // Parsing fails for a host of any kind other than `installed`, and such a node is skipped.
    const installer = hostSettings.installed.safeParse(host).data?.package;
    if (installer?.kind === 'apt') return [`apt-mark hold ${installer.name}`];
    const lock = "dnf install -y 'dnf-command(versionlock)' && dnf versionlock add";
    return installer?.kind === 'dnf' ? [`${lock} ${installer.name}`] : [];
  });
  return [...new Set(pins)];
}
