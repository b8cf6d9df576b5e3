import type { EffectContext, Obstacle } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { timersOf } from './access.js';
import { besides } from './data-files.js';
import type { Machine } from './machine.js';
import { must } from './unknown.js';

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
export async function holdRestarts(machine: Machine, ctx: EffectContext): Promise<void> {
  const timers = timersOf(machine.package);
  if (timers.length === 0) return;
  const answer = await machine.asLogin(stopTimers, [recordTimers, besides(machine).timers, ...timers], ctx);
  must(machine, `stop ${timers.join(' and ')}`, answer);
}

/** Idempotent. @throws HOST_UNKNOWN */
export async function releaseRestarts(machine: Machine, ctx: EffectContext): Promise<void> {
  const timers = timersOf(machine.package);
  const answer = await machine.asLogin(startTimers, [besides(machine).timers, ...timers], ctx);
  must(machine, `restart ${timers.join(' and ')}`, answer);
}

const look = program(import.meta.url, './find-restarts.sh');

export async function restartObstacles(machine: Machine, ctx: EffectContext): Promise<Obstacle[]> {
  const { service, node } = machine;
  const [unit, name] =
    'name' in machine.package && service.kind === 'systemd' ? [service.unit, machine.package.name] : ['', ''];
  const answer = await machine.asLogin(look, [unit, name, machine.dataDir, ...managers, ...failovers], ctx);
  const lines = must(machine, 'check for services that might restart the server', answer)
    .stdout.toString()
    .split('\n');
  const named = (kind: string): string[] =>
    lines.flatMap((line) => (line.startsWith(`${kind} `) ? [line.slice(kind.length + 1)] : []));
  const others = [...new Set(named('other'))];
  const found = named('manager').filter((one) => !failovers.includes(one));
  const movers = named('manager').filter((one) => failovers.includes(one));
  return [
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
    ...(found.length === 0
      ? []
      : [
          {
            code: 'CONFIGURATION_MANAGER',
            node,
            message: `${found.join(', ')} ${found.length === 1 ? 'is' : 'are'} active on the host of ${node} and might restart the server during the run`,
            remedy: `Disable ${found.join(', ')} on the host for the duration of the run.`,
            acceptAs: 'configuration-manager',
          },
        ]),
    ...(others.length === 0
      ? []
      : [
          {
            code: 'PACKAGE_SHARED',
            node,
            message: `upgrading ${node} would also restart other clusters that use the same packages on its host: ${others.join(', ')}`,
            remedy: 'If the other clusters cannot tolerate a restart, move them to different hosts.',
            acceptAs: 'package-shared',
          },
        ]),
  ];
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
