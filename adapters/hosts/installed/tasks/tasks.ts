import { existsSync, readFileSync } from 'node:fs';
import { type EffectContext, type Obstacle, RollgateError } from '../../../../core/index.js';
import type { TaskSpec } from '../../../../core/spec-tasks.js';
import type { HostFacts, NodeTasks } from '../../../../core/ports/node/tasks.js';
import { loadScript } from '../../../shell/load-script.js';
import { taggedValues } from '../../../shell/output.js';
import { logoutCheckScript } from '../../../shell/watchdog.js';
import {
  cannotRun,
  commandJob,
  commandObstacles,
  jobRunner,
  jobStateScript,
  parseJobState,
  startJobScript,
} from '../../tasks/job.js';
import { repairCommand } from '../access.js';
import { runFenced } from '../data-files.js';
import { requireSuccess } from '../errors.js';
import type { InstalledNode } from '../node.js';
import { findPinned } from '../package/pins.js';
import { checkPermissions, quoteCommand } from '../permissions.js';
import { portConflictObstacles } from '../restarts.js';
import { heldPackages, type PackageManager, taskRootCommands, updateCommands } from './commands.js';

const inspectScript = loadScript(import.meta.url, './inspect.sh');
const updateScript = loadScript(import.meta.url, './update.sh');
const rebootScript = loadScript(import.meta.url, './reboot.sh');
const listPackages = `${loadScript(import.meta.url, './list-packages.sh')}\nlist_packages "$1"`;

const requestTimeoutMs = 30_000;
/** The packages whose updates take full effect only after a reboot. */
const needsReboot =
  /^(linux-image-.*|kernel(-uek|-rt)?(-core)?|linux-firmware|firmware-.*|.*-microcode|microcode_ctl|libc6|glibc|systemd|dbus(-broker|-daemon)?)$/;
const phases: Readonly<Record<string, HostFacts['phase']>> = {
  initializing: 'booting',
  starting: 'booting',
  stopping: 'stopping',
};

/** Jobs are stored in the home directory of the SSH user. */
export const createTasks = (bind: (ctx: EffectContext) => InstalledNode, address: string): NodeTasks => ({
  preflight: (task, ctx) => preflight(bind(ctx), task, address),
  inspect: (ctx) => inspect(bind(ctx)),
  async startJob(id, task, part, ctx) {
    const host = bind(ctx);
    const job = part === 'command' ? commandJob(task, host.node) : await updateJob(host, task);
    const script = { text: startJobScript, args: ['', id, jobRunner(host.user), ...job] };
    requireSuccess(host, `start the ${part}`, await runFenced(host, script, requestTimeoutMs));
  },
  jobState: async (id, ctx) =>
    parseJobState(await bind(ctx).query("read the state of the task's job", jobStateScript, ['', id])),
  async reboot(bootId, ctx) {
    const host = bind(ctx);
    // Another worker may have made the plan.
    const [blocker] = workerObstacles(host, bootId);
    if (blocker) throw new RollgateError('TASK_UNSUPPORTED', blocker.message, blocker.remedy);
    requireSuccess(
      host,
      'request a reboot',
      await runFenced(host, { text: rebootScript, args: [bootId] }, requestTimeoutMs),
    );
  },
});

async function inspect(host: InstalledNode): Promise<HostFacts> {
  const output = await host.query('inspect the operating system', inspectScript, []);
  const values = (key: string): string[] => taggedValues(output, key).filter(Boolean);
  const updated = values('updated').filter((name) => needsReboot.test(name));
  return {
    bootId: values('boot').join(),
    phase: phases[values('phase').join()] ?? 'running',
    rebootReasons: [
      ...values('reason'),
      ...updated.map((name) => `${name} was installed after the last boot`),
    ],
    addresses: values('address'),
    processes: values('process'),
    sessionProcesses: values('session'),
    services: values('service')
      .sort()
      .map((line) => ({ name: line.replace(/ .*/, ''), startsAtBoot: line.endsWith(' boot') }))
      .filter(({ name }) => name !== host.manager.name.replace(/\.service$/, '')),
  };
}

const succeeds = async (host: InstalledNode, script: string): Promise<boolean> =>
  (await host.asLogin(script, [])).code === 0;

async function packageManager(host: InstalledNode): Promise<PackageManager> {
  if ('name' in host.package) return host.package.kind;
  if (await succeeds(host, 'command -v apt-get')) return 'apt';
  if (await succeeds(host, 'command -v dnf')) return 'dnf';
  const { message, remedy } = cannotRun(
    host.node,
    'neither apt nor dnf is installed',
    'Update the packages with `command` instead of `update`.',
  );
  throw new RollgateError('TASK_UNSUPPORTED', message, remedy);
}

async function updateJob(host: InstalledNode, task: TaskSpec): Promise<string[]> {
  const manager = await packageManager(host);
  const held = heldPackages(host.package, task);
  return [
    updateScript,
    manager,
    held.join(' '),
    repairCommand.join(' '),
    ...updateCommands(manager, task, held).map(quoteCommand),
  ];
}

async function preflight(host: InstalledNode, task: TaskSpec, address: string): Promise<Obstacle[]> {
  const { node } = host;
  const managers = task.update === undefined ? [] : [await packageManager(host)];
  const obstacles = [
    ...(await checkPermissions(host, taskRootCommands(task, node, host.package, managers))),
    ...(await commandObstacles(task, node, task.runAs === 'owner' ? host.asOwner : host.asLogin)),
    ...(Array.isArray(task.update) ? await packageObstacles(host, task.update) : []),
  ];
  if (
    (task.update ?? task.command) !== undefined &&
    !(await succeeds(host, `${logoutCheckScript}\nsurvives_logout`))
  )
    obstacles.push(
      cannotRun(
        node,
        'a lost SSH connection would kill the task',
        'Set KillUserProcesses=no in logind.conf on the host, then run "systemctl restart systemd-logind".',
      ),
    );
  if (task.reboot === 'never') return obstacles;
  if (!obstacles.some(({ code }) => code === 'HOST_RIGHTS'))
    obstacles.push(...(await portConflictObstacles(host, address, 'boot')));
  if (!(await succeeds(host, 'systemctl show -p Version')))
    obstacles.push(
      cannotRun(
        node,
        'a reboot requires systemd',
        'Use `rollgate drain` and `rollgate rejoin` around a manual reboot.',
      ),
    );
  return [...obstacles, ...workerObstacles(host, (await inspect(host)).bootId)];
}

async function packageObstacles(host: InstalledNode, names: readonly string[]): Promise<Obstacle[]> {
  const { node, package: installer } = host;
  const kind = await packageManager(host);
  const installed = await host.query('list the installed packages', listPackages, [kind]);
  const pinned = await findPinned({ ...host, package: { kind, name: '' } }, names);
  return names.flatMap((name) => {
    if ('name' in installer && name === installer.name)
      return cannotRun(
        node,
        `an update of ${name} would change the version of the database`,
        'Remove the package from `update`, and use `rollgate upgrade` for it.',
      );
    if (taggedValues(installed, name).length === 0)
      return cannotRun(
        node,
        `package ${name} is not installed`,
        'Correct the name in `update`. To install a new package, use `command`.',
      );
    return pinned.includes(name)
      ? cannotRun(
          node,
          `package ${name} is pinned`,
          `Run "${kind === 'apt' ? 'apt-mark unhold' : 'dnf versionlock delete'} ${name}" as root on the host.`,
        )
      : [];
  });
}

const bootIdFile = '/proc/sys/kernel/random/boot_id';

/** The boot ID also reveals a worker that runs in a Docker container on the host. */
function workerObstacles({ node }: InstalledNode, bootId: string): Obstacle[] {
  if (!existsSync(bootIdFile) || readFileSync(bootIdFile, 'utf8').trim() !== bootId) return [];
  return [
    cannotRun(
      node,
      'a reboot would stop the rollgate worker, which runs on the same host',
      `Run rollgate and its workers on another host, or omit ${node} with --nodes.`,
    ),
  ];
}
