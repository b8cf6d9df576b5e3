import { plural } from '../../../core/format.js';
import type { Obstacle } from '../../../core/index.js';
import { loadScript } from '../../shell/load-script.js';
import { outputLines, taggedValues } from '../../shell/output.js';
import { splitAddress } from '../../util/address.js';
import { upgradeTimers } from './access.js';
import { statePaths } from './data-files.js';
import type { InstalledNode } from './node.js';

/*
 * Handles other software that could restart a server during a run. The timers for unattended upgrades are
 * stopped until the run ends or the host reboots. Everything else is reported as a blocker in the plan.
 */

/** These tools start stopped services and restart the services that they configure. */
const configManagers = [
  'puppet',
  'chef-client',
  'chef-client.timer',
  'salt-minion',
  'cfengine3',
  'monit',
] as const;

/**
 * These tools promote another node when the primary stops. Patroni and repmgrd are not listed, because
 * rollgate pauses them.
 */
const failoverManagers: readonly string[] = ['pacemaker', 'pgautofailover', 'stolon-keeper'];

const stopTimers = loadScript(import.meta.url, './stop-timers.sh');
const recordTimers = loadScript(import.meta.url, './record-timers.sh');
const startTimers = loadScript(import.meta.url, './start-timers.sh');

/**
 * This function is idempotent.
 * @throws HOST_UNKNOWN
 */
export async function stopUpgradeTimers(host: InstalledNode): Promise<void> {
  const timers = upgradeTimers(host.package);
  if (timers.length === 0) return;
  // The script first saves the active timers in a state file, so that only those are restarted later.
  const args = [recordTimers, statePaths(host).timers, ...timers];
  await host.query(`stop ${timers.join(' and ')}`, stopTimers, args);
}

/**
 * This function is idempotent.
 * @throws HOST_UNKNOWN
 */
export async function restoreUpgradeTimers(host: InstalledNode): Promise<void> {
  const timers = upgradeTimers(host.package);
  await host.query(`restart ${timers.join(' and ')}`, startTimers, [statePaths(host).timers, ...timers]);
}

const findScript = loadScript(import.meta.url, './find-restarts.sh');

export async function restartObstacles(host: InstalledNode): Promise<Obstacle[]> {
  const { service, node } = host;
  // Only apt and dnf, which have a package `name`, restart units during an installation.
  const [unit, name] =
    'name' in host.package && service.kind === 'systemd' ? [service.unit, host.package.name] : ['', ''];
  const args = [unit, name, host.package.kind, host.dataDir, ...configManagers, ...failoverManagers];
  const output = await host.query('check for services that might restart the server', findScript, args);
  const values = (kind: string): string[] => taggedValues(output, kind);
  const others = [...new Set(values('would-restart'))];
  const active = values('manager').filter((tool) => !failoverManagers.includes(tool));
  const activeFailover = values('manager').filter((tool) => failoverManagers.includes(tool));
  const obstacles: Obstacle[] = [
    ...values('would-start').map((line) => leftoverUnitObstacle(host, line.split(' '))),
    ...values('installing').map((service): Obstacle => ({
      code: 'UPGRADE_UNDER_WAY',
      node,
      message: `${service} is installing packages on the host of ${node} and might restart the server`,
      remedy: 'Wait for the package installation to finish.',
    })),
    ...activeFailover.map((tool): Obstacle => ({
      code: 'FAILOVER_MANAGER',
      node,
      message: `${tool} is running on the host of ${node} and might trigger a failover or restart the server when the run stops a node`,
      remedy: `Put ${tool} in maintenance mode for the duration of the run, then acknowledge this risk. Do not stop ${tool}, because that would also stop the servers it manages.`,
      acceptAs: 'failover-manager',
    })),
  ];
  if (active.length > 0)
    obstacles.push({
      code: 'CONFIGURATION_MANAGER',
      node,
      message: `${active.join(', ')} ${plural(active.length, 'is', 'are')} active on the host of ${node} and might restart the server during the run`,
      remedy: `Disable ${active.join(', ')} on the host for the duration of the run.`,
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

/**
 * Reports a distribution's unit that is still enabled although another unit, such as Patroni, runs the node.
 */
function leftoverUnitObstacle(
  { node, manager }: InstalledNode,
  [unit = '', startConf]: readonly string[],
): Obstacle {
  const command =
    startConf === undefined
      ? `systemctl disable ${unit}`
      : `echo manual >${startConf} && systemctl daemon-reload`;
  return {
    code: 'UNIT_LEFT_OVER',
    node,
    message: `${node} is managed by ${manager.name}, but a package installation or a reboot would also start ${unit}`,
    remedy: `To prevent ${unit} from starting, run as root on the host: ${command}`,
  };
}

const conflictScript = loadScript(import.meta.url, './find-port-conflicts.sh');

/** Reports the servers that a package installation or a reboot would start on the node's port. */
export async function portConflictObstacles(
  host: InstalledNode,
  address: string,
  event: 'install' | 'boot',
): Promise<Obstacle[]> {
  const [, port] = splitAddress(address);
  const output = await host.queryAsOwner('check for stopped clusters', conflictScript, [
    host.dataDir,
    port,
    event,
  ]);
  return outputLines(output).map((line) => {
    const fields = line.split(' ');
    return {
      ...leftoverUnitObstacle(host, fields),
      message: `${event === 'boot' ? 'a reboot' : 'installing the package'} would start the stopped cluster ${fields[0] ?? ''} on port ${port}, which would prevent ${host.node} from starting`,
    };
  });
}
