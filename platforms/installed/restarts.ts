import type { EffectContext, Obstacle } from '../../core/index.js';
import { program } from '../../machines/program.js';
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
  must(machine, `to stop ${timers.join(' and ')}`, answer);
}

/** Idempotent. @throws HOST_UNKNOWN */
export async function releaseRestarts(machine: Machine, ctx: EffectContext): Promise<void> {
  const timers = timersOf(machine.package);
  const answer = await machine.asLogin(startTimers, [besides(machine).timers, ...timers], ctx);
  must(machine, `to start ${timers.join(' and ')} again`, answer);
}

const look = program(import.meta.url, './find-restarts.sh');

export async function restartObstacles(machine: Machine, ctx: EffectContext): Promise<Obstacle[]> {
  const { service, node } = machine;
  const [unit, name] =
    'name' in machine.package && service.kind === 'systemd' ? [service.unit, machine.package.name] : ['', ''];
  const answer = await machine.asLogin(look, [unit, name, machine.dataDir, ...managers, ...failovers], ctx);
  const lines = must(machine, 'to look for what restarts servers', answer).stdout.toString().split('\n');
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
      message: `${service} installs packages on the machine of ${node}, and may restart the server`,
      remedy: 'Wait until it has ended.',
    })),
    ...movers.map((one) => ({
      code: 'FAILOVER_MANAGER',
      node,
      message: `${one} runs on the machine of ${node}, and may move the primary or start a server when the run takes a node down`,
      remedy: `Enable its maintenance mode for the run, then acknowledge this risk. Do not stop ${one}: that would also stop the servers that it manages.`,
      acceptAs: 'failover-manager',
    })),
    ...(found.length === 0
      ? []
      : [
          {
            code: 'CONFIGURATION_MANAGER',
            node,
            message: `${found.join(', ')} runs on the machine of ${node}, and may restart the server in the middle of the run`,
            remedy: 'Disable it there for the time of the run.',
            acceptAs: 'configuration-manager',
          },
        ]),
    ...(others.length === 0
      ? []
      : [
          {
            code: 'PACKAGE_SHARED',
            node,
            message: `the packages of ${node} are those of ${others.join(', ')} on its machine as well, which are restarted with them`,
            remedy: 'Move them to other machines, or let them be away for some seconds.',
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
    message: `${runs.name} runs ${node}, and the package of its machine starts ${unit} as well when it is installed`,
    remedy: `Keep that from being started, as root of its machine: ${command}`,
  };
}
