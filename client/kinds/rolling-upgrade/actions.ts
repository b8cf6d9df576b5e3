import { type ClusterSpec, type Plan, RollgateError } from '../../../core/index.js';
import { describePlan } from '../../../core/plan/describe.js';
import { latestTarget } from '../../../core/plan/latest-release.js';
import { stepName } from '../../../core/plan/step-name.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { VersionText } from '../../../core/spec.js';
import { hostSettings } from '../../../adapters/registry/settings.js';
import type { StartInput } from '../../run-start.js';
import type { Invocation } from '../../cli/cli.js';
import { type ConfirmOptions, loadCluster, confirmAndLaunch } from '../../cli/launch.js';
import { openRisks } from '../../cli/risks.js';
import { shellQuote } from '../../cli/shell-quote.js';
import {
  inPlaceFlags,
  type InPlaceOptions,
  loadInPlaceUpgrade,
  requireNoInPlaceFlags,
  upgradeInPlace,
} from '../in-place-upgrade/actions.js';
import { documentOf } from '../../../core/run/documents.js';

export interface UpgradeOptions extends InPlaceOptions {
  readonly downgrade?: boolean;
  readonly restart?: boolean;
}

export async function upgrade(
  invocation: Invocation,
  file: string,
  options: UpgradeOptions,
): Promise<number> {
  return options.method
    ? upgradeInPlace(invocation, file, options)
    : confirmAndUpgrade(invocation, await loadUpgrade(invocation, file, options), options);
}

async function loadUpgrade(
  invocation: Invocation,
  file: string,
  options: UpgradeOptions,
): Promise<StartInput> {
  requireNoInPlaceFlags(options);
  const { to, accept = [], approveBefore: before = [], downgrade, restart } = options;
  const cluster = await loadCluster(invocation, file, 'RollingUpgrade');
  const isLatest = to === latestTarget;
  if (isLatest && downgrade === true) {
    throw new RollgateError(
      'USAGE',
      '--to latest cannot be used with --downgrade',
      'Specify a version number, such as --to 17.5.',
    );
  }
  if (!isLatest && !VersionText.safeParse(to).success) {
    throw new RollgateError(
      'USAGE',
      `invalid version "${to}"`,
      'Specify a version number, such as --to 17.10, or use --to latest.',
    );
  }
  const fields = {
    name: `to-${to}`,
    cluster: cluster.name,
    accept,
    approvals: { before },
    downgrade,
    restart,
  };
  // The schema accepts only version numbers, so a placeholder stands in for `latest` while it fills in the defaults.
  return { cluster, upgrade: { ...RollingUpgradeSpec.parse({ ...fields, to: isLatest ? '0.0' : to }), to } };
}

export async function planUpgrade(
  invocation: Invocation,
  file: string,
  options: UpgradeOptions,
): Promise<Plan> {
  const input = await (options.method ? loadInPlaceUpgrade : loadUpgrade)(invocation, file, options);
  const plan = await invocation.client.planRun(input);
  invocation.data(plan, describePlan(plan, undefined, options));
  const risks = openRisks(plan, input);
  // On a terminal, the upgrade prompts for each risk.
  const accept = [...documentOf(input).accept, ...(invocation.context.ask ? [] : risks)];
  const command = upgradeCommandLine(file, { ...options, to: plan.target, accept });
  if (plan.kind === 'possible') invocation.log(`To start this upgrade, run: ${command}`);
  else if (risks.length > 0)
    invocation.log(
      `All other checks passed. Apply the fixes above where you can. To acknowledge the risks and start this upgrade, run: ${command}`,
    );
  return plan;
}

const upgradeCommandLine = (file: string, options: UpgradeOptions): string =>
  [
    `rollgate upgrade ${shellQuote(file)} --to ${options.to}`,
    ...inPlaceFlags(options),
    ...(options.downgrade === true ? ['--downgrade'] : []),
    ...(options.restart === true ? ['--restart'] : []),
    ...(options.accept ?? []).map((name) => `--accept ${shellQuote(name)}`),
    ...(options.approveBefore ?? []).map((step) => `--approve-before ${shellQuote(stepName(step))}`),
  ].join(' ');

export function confirmAndUpgrade(
  invocation: Invocation,
  input: StartInput,
  options: ConfirmOptions,
): Promise<number> {
  const { cluster, upgrade } = input;
  const question = upgrade.downgrade ? `Downgrade ${cluster.name} to ${upgrade.to}?` : 'Start this upgrade?';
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
