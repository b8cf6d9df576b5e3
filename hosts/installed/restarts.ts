import { plural } from '../../core/format.js';
import type { Obstacle } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { taggedValues } from '../../shell/output.js';
import { timersOf } from './access.js';
import { besides } from './data-files.js';
import type { Machine } from './machine.js';

/*
 * Whatever else restarts servers on a machine. What runs by a timer of its distribution is stopped for the time of a run, which a
 * reboot undoes as well; of what cannot be stopped without asking, the plan tells.
 */

/** They start what is stopped, and restart what they have configured. */
const managers = ['puppet', 'chef-client', 'chef-client.timer', 'salt-minion', 'cfengine3', 'monit'] as const;

/** They make another node the primary when one is away. Patroni and repmgrd are not listed, because rollgate pauses them. */
const failovers: readonly string[] = ['pacemaker', 'pgautofailover', 'stolon-keeper'];

const stopTimers = program(import.meta.url, './stop-timers.sh');
const recordTimers = program(import.meta.url, './record-timers.sh');
const startTimers = program(import.meta.url, './start-timers.sh');

/** Idempotent. @throws HOST_UNKNOWN */
export async function holdRestarts(machine: Machine): Promise<void> {
  const timers = timersOf(machine.package);
  if (timers.length === 0) return;
  await machine.query(`stop ${timers.join(' and ')}`, stopTimers, [
    recordTimers,
    besides(machine).timers,
    ...timers,
  ]);
}

/** Idempotent. @throws HOST_UNKNOWN */
export async function releaseRestarts(machine: Machine): Promise<void> {
  const timers = timersOf(machine.package);
  await machine.query(`restart ${timers.join(' and ')}`, startTimers, [besides(machine).timers, ...timers]);
}

const look = program(import.meta.url, './find-restarts.sh');

export async function restartObstacles(machine: Machine): Promise<Obstacle[]> {
  const { service, node } = machine;
  const [unit, name] =
    'name' in machine.package && service.kind === 'systemd' ? [service.unit, machine.package.name] : ['', ''];
  const output = await machine.query('check for services that might restart the server', look, [
    unit,
    name,
    machine.dataDir,
    ...managers,
    ...failovers,
  ]);
  const named = (kind: string): string[] => taggedValues(output, kind);
  const others = [...new Set(named('other'))];
  const found = named('manager').filter((one) => !failovers.includes(one));
  const movers = named('manager').filter((one) => failovers.includes(one));
  const obstacles: Obstacle[] = [
    ...named('starts').map((line) => leftOver(machine, line.split(' '))),
    ...named('upgrade').map((service) => ({
      code: 'UPGRADE_UNDER_WAY',
      node,
      message: `${service} is installing packages on the host of ${node} and might restart the server`,
      remedy: 'Wait for the package installation to finish.',
    })),
    ...movers.map((one) => ({
      code: 'FAILOVER_MANAGER',
      node,
      message: `${one} is running on the host of ${node} and might trigger a failover or restart the server when the run stops a node`,
      remedy: `Put ${one} in maintenance mode for the duration of the run, then acknowledge this risk. Do not stop ${one}, because that would also stop the servers it manages.`,
      acceptAs: 'failover-manager',
    })),
  ];
  if (found.length > 0)
    obstacles.push({
      code: 'CONFIGURATION_MANAGER',
      node,
      message: `${found.join(', ')} ${plural(found.length, 'is', 'are')} active on the host of ${node} and might restart the server during the run`,
      remedy: `Disable ${found.join(', ')} on the host for the duration of the run.`,
      acceptAs: 'configuration-manager',
    });
  if (others.length > 0)
    obstacles.push({
      code: 'PACKAGE_SHARED',
      node,
      message: `upgrading ${node} would also restart other clusters that use the same packages on its host: ${others.join(', ')}`,
      remedy: 'If the other clusters cannot tolerate a restart, move them to different hosts.',
      acceptAs: 'package-shared',
    });
  return obstacles;
}

/** It was there before the unit of the node: a distribution's own, which Patroni has taken the data over from. */
function leftOver({ node, runs }: Machine, [unit = '', settings]: readonly string[]): Obstacle {
  const command =
    settings === undefined
      ? `systemctl disable ${unit}`
      : `echo manual >${settings} && systemctl daemon-reload`;
  return {
    code: 'UNIT_LEFT_OVER',
    node,
    message: `${node} is managed by ${runs.name}, but installing the package would also start ${unit}`,
    remedy: `To prevent ${unit} from starting, run as root on the host: ${command}`,
  };
}
