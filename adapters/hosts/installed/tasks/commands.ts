import type { ClusterSpec } from '../../../../core/index.js';
import type { TaskSpec } from '../../../../core/spec-tasks.js';
import { taskCommand } from '../../tasks/command.js';
import { repairCommand, rootRules } from '../access.js';
import type { RootCommand } from '../root-command.js';
import type { PackageSettings } from '../settings.js';

/* Like `access.ts`, this module must not load the host implementation. */

export type PackageManager = 'apt' | 'dnf';

/** Returns the packages that an update holds back. The package manager also keeps those that require their version. */
export function heldPackages(installer: PackageSettings, { update, exclude = [] }: TaskSpec): string[] {
  // A new minor version of etcd changes its storage format and APIs.
  const others = [...(update === 'all' ? ['etcd', 'etcd-server'] : []), ...exclude];
  if (!('name' in installer)) return others;
  const major = /^postgresql-(\d+)$/.exec(installer.name)?.[1];
  // An update of Debian's metapackages would install the next major version.
  const companions =
    major === undefined ? [] : [`postgresql-client-${major}`, 'postgresql', 'postgresql-contrib'];
  return [installer.name, ...(update === 'all' ? companions : []), ...others];
}

/** Returns the commands of an update in order. With apt, the caller must hold the packages in `held`. */
export function updateCommands(
  manager: PackageManager,
  { update = [] }: TaskSpec,
  held: readonly string[],
): RootCommand[] {
  if (manager === 'dnf') {
    // `--nobest` skips the updates that need an excluded package. For a named package, that must be an error.
    const selection = update === 'all' ? ['--nobest'] : ['--best', ...update];
    return [['dnf', 'upgrade', '-y', '--refresh', ...held.map((name) => `--exclude=${name}`), ...selection]];
  }
  const options = ['Dpkg::Options::=--force-confold', 'DPkg::Lock::Timeout=300'].flatMap((o) => ['-o', o]);
  const selection =
    update === 'all' ? ['upgrade', '--with-new-pkgs'] : ['install', '--only-upgrade', ...update];
  return [
    // By default, an unreachable repository is only a warning, and the host would appear to be up to date.
    ['apt-get', 'update', '-o', 'APT::Update::Error-Mode=any'],
    [
      'env',
      'DEBIAN_FRONTEND=noninteractive',
      'NEEDRESTART_SUSPEND=1',
      'apt-get',
      '-y',
      '--no-remove',
      ...options,
      ...selection,
    ],
  ];
}

export function taskRootCommands(
  task: TaskSpec,
  node: string,
  installer: PackageSettings,
  managers: readonly PackageManager[],
): RootCommand[] {
  const held = heldPackages(installer, task);
  const holds = held.flatMap((name) => ['hold', 'unhold'].map((change) => ['apt-mark', change, name]));
  const updates = managers.flatMap((manager) => [
    ...updateCommands(manager, task, held),
    ...(manager === 'apt' ? [repairCommand, ...holds] : []),
  ]);
  return [
    ...(task.update === undefined ? [] : updates),
    ...(task.command && task.runAs === 'root' ? [taskCommand(task, node)] : []),
    ...(task.reboot === 'never' ? [] : [['systemctl', 'reboot']]),
  ];
}

/** The rules cover every node, so that all hosts can use one file. */
export function taskSudoers(
  login: string,
  installer: PackageSettings,
  { nodes, tasks = {} }: ClusterSpec,
): string {
  const managers = 'name' in installer ? [installer.kind] : (['apt', 'dnf'] as const);
  const commands = Object.values(tasks).flatMap((task) =>
    nodes.flatMap(({ id }) => taskRootCommands(task, id, installer, managers)),
  );
  return [...rootRules(login, commands), ''].join('\n');
}
