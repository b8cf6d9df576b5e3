import type { LaunchSpec, Obstacle } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import type { Machine } from './machine.js';
import type { Script } from './service/service.js';

const unitOf = program(import.meta.url, './unit-of.sh');
const nodeProcess = program(import.meta.url, './node-process.sh');

interface Found {
  /** `0`: nothing runs. */
  readonly pid: string;
  readonly program: string;
  /** Of systemd; empty: none. */
  readonly unit: string;
  readonly owner: string;
}

const foundIn = (output: string): Found => {
  const [first = '', owner = ''] = output.trim().split('\n');
  const [pid = '', program = '', unit = ''] = first.split(' ');
  return { pid: pid === '' ? '0' : pid, program, unit, owner };
};

/**
 * A service that does not run the node could neither stop it for good nor start it again. It is told by the file that the
 * program itself writes; a node whose file names no process does not run. Without such a file the service has to run the program.
 */
export async function serviceObstacles(
  machine: Machine,
  { pidFile, executable, supervisor }: LaunchSpec,
): Promise<Obstacle[]> {
  const { process, name } = machine.runs;
  // As the kernel cuts it: https://man7.org/linux/man-pages/man5/proc_pid_comm.5.html
  const program = (executable.split('/').at(-1) ?? '').slice(0, 15);
  const script = `${unitOf}\npid=$(${process.text}) || exit 1; pid=\${pid:-0}; echo "$pid $(cat "/proc/$pid/comm" 2>/dev/null) $(unit_of "$pid")"`;
  const ask = async (): Promise<Found> =>
    foundIn(await machine.query(`get the process ID of service ${name}`, script, process.args));
  let service = await ask();
  const node =
    pidFile === undefined
      ? undefined
      : foundIn(await machine.queryAsOwner(`read ${pidFile}`, nodeProcess, [machine.dataDir, pidFile]));
  if (node ? isRunBy(service, node, supervisor !== undefined) : service.program === program)
    return node ? foreign(machine, node) : [];
  if (node && service.pid === '0' && isOfUnit(machine, node)) {
    if (await isStarting(machine)) return foreign(machine, node);
    // The start may have ended between the two questions.
    service = await ask();
    if (isRunBy(service, node, supervisor !== undefined)) return foreign(machine, node);
  }
  const instead =
    service.pid === '0' ? 'has no running process' : `is running process ${service.pid} (${service.program})`;
  const seen = node
    ? `process ${node.pid} (${node.program})${node.unit && ` in unit ${node.unit}`}`
    : `"${program}"`;
  return [
    {
      code: 'HOST_SERVICE',
      node: machine.node,
      message: `service ${name} does not manage ${machine.node}: the service ${instead}, but the server is ${seen}`,
      remedy:
        "Correct the node's host.service setting. If the server was started some other way, stop it and start it through its service. For a server in a container, set host.service.kind to command.",
    },
  ];
}

/** Of a node that is supervised the service runs the supervisor, which has started the node in the same service. */
const isRunBy = (service: Found, node: Found, isSupervised: boolean): boolean => {
  if (node.pid === '0') return true;
  return isSupervised
    ? service.pid !== '0' && service.pid !== node.pid && service.unit === node.unit
    : service.pid === node.pid;
};

const isOfUnit = ({ runs }: Machine, { unit }: Found): boolean =>
  unit.replace(/\.service$/, '') === runs.name.replace(/\.service$/, '');

/**
 * Debian's `pg_ctlcluster` ends some seconds after the server has begun to answer, and only then systemd names its process:
 * https://manpages.debian.org/bookworm/postgresql-common/pg_ctlcluster.1.en.html
 */
export const isStarting = (machine: Machine): Promise<boolean> => succeeds(machine, machine.runs.isStarting);

export const succeeds = async (machine: Machine, { text, args }: Script): Promise<boolean> =>
  (await machine.asLogin(text, args)).code === 0;

/** Its data is changed, and its process stopped, as the user of the cluster file. */
const foreign = ({ node, user }: Machine, { pid, program, owner }: Found): Obstacle[] =>
  pid === '0' || owner === user || user === 'root'
    ? []
    : [
        {
          code: 'HOST_RIGHTS',
          node,
          remedy: `Set the node's host.user to ${owner}.`,
          message: `user ${user} cannot stop ${node}: process ${pid} (${program}) is owned by ${owner}`,
        },
      ];
