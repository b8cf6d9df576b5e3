/* Interprets the output of `inspect.sh`. */
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { posix } from 'node:path';
import { messageOf } from '../../../../core/errors.js';
import { formatBytes, listed } from '../../../../core/format.js';
import type { NodeSpec } from '../../../../core/spec.js';
import { hostCommandFailure, type Obstacle } from '../../../../core/view.js';
import { quoted } from '../../../shell/invocation.js';
import { taggedValues } from '../../../shell/output.js';
import { errorCode } from '../../../util/errors.js';
import { filterFailing } from '../clone/host-context.js';
import type { Member } from '../clone/members.js';
import { endpointOf } from '../server/conninfo.js';
import type { CopyRecord, Rehearsal } from './copy-host.js';

export const hostProblem = (message: string, remedy: string): Obstacle => ({
  code: 'REHEARSAL_HOST',
  message,
  remedy,
});

/** The usual remedy refers to a node in the cluster file, which the host of the copy is not. */
export function accessProblem({ cluster, hostCtx }: Rehearsal, error: unknown): Obstacle | undefined {
  const { id, spec } = hostCtx;
  const prefix = `node ${id}: ${hostCommandFailure}: `;
  if (cluster.nodes.some((node) => node.id === id) || !messageOf(error).startsWith(prefix)) return undefined;
  const { destination = id } = spec.host['machine'] as { destination?: string };
  return hostProblem(
    `could not run a command on ${id}: ${messageOf(error).slice(prefix.length)}`,
    messageOf(error).includes('sudo')
      ? `Add this sudo rule on ${id}: ${/^.*(?=@)/.exec(destination)?.[0] ?? 'SSH_USER'} ALL=(${String(spec.host['user'])}) NOPASSWD: ALL`
      : messageOf(error).includes('Host key')
        ? `Verify and accept the host key of ${id}, then repeat the command.`
        : `Create the account of ${destination} if necessary, and authorize the SSH key of the workers. To log in as another account, use --host USER@HOST.`,
  );
}

/** Checks only the libraries that are in the usual directory of the old version, if the new version has that layout. */
export async function libraryObstacles(
  { hostCtx, rehearsal }: Rehearsal,
  primary: Member,
  bins: CopyRecord['bins'],
  names: readonly string[],
): Promise<Obstacle[]> {
  const missingIn = (bin: string): Promise<string[]> => {
    const directory = posix.resolve(bin, posix.relative(primary.bin, primary.libraries));
    const files = ['plpgsql', ...names].map((name) => name.replaceAll(/^\$libdir\/|\.so$/g, ''));
    return filterFailing(hostCtx, `[ -r ${quoted(directory)}/"$item.so" ]`, files);
  };
  const [before, after] = await Promise.all([missingIn(bins.old), missingIn(bins.new)]);
  const missing = new Set(after.includes('plpgsql') ? [] : after.filter((name) => !before.includes(name)));
  return [...missing].map((name) =>
    hostProblem(
      `PostgreSQL ${rehearsal.to} on ${hostCtx.id} lacks the library ${name}.so, which the cluster uses`,
      `Install the extension's package for version ${rehearsal.to} there. If that version has none, drop or update the extension on the cluster.`,
    ),
  );
}

export function planMemory({ hostCtx }: Rehearsal, { settings }: Member, output: string, servers: number) {
  const available = 1024 * Math.min(...taggedValues(output, 'memory').map(Number));
  const configured = Number(settings['shared_buffers']) * Number(settings['block_size']);
  const sharedBuffersBytes = Math.min(configured, Math.max(2 ** 27, available / 4));
  const needed = servers * (sharedBuffersBytes + 2 ** 27) + 1024 * Number(settings['maintenance_work_mem']);
  const message = `${hostCtx.id} has ${formatBytes(available)} of available memory, but the copy needs ${formatBytes(needed)}`;
  return {
    sharedBuffersBytes,
    obstacles: available < needed ? [hostProblem(message, 'Use a host with more memory.')] : [],
    notes:
      sharedBuffersBytes < configured
        ? [
            `the copy uses shared_buffers = ${formatBytes(sharedBuffersBytes)} instead of ${formatBytes(configured)}, to fit into the memory of ${hostCtx.id}`,
          ]
        : [],
  };
}

export function hostObstacles(
  { hostCtx: { id, dataDir, spec }, rehearsal }: Rehearsal,
  output: string,
  neededBytes: number,
): Obstacle[] {
  const [parent, user] = [posix.dirname(dataDir), String(spec.host['user'])];
  const values = (name: string): string[] => taggedValues(output, name);
  const freeBytes = values('free').reduce((sum, kb) => sum + 1024 * Number(kb), 0);
  const obstacles = values('missing').map((tool) =>
    hostProblem(`${tool} is not installed on ${id}`, `Install ${tool} there.`),
  );
  const add = (message: string, remedy: string, risk?: Partial<Obstacle>) =>
    obstacles.push({ ...hostProblem(message, remedy), ...risk });
  if (values('free').length === 0)
    add(
      `user ${user} cannot create files in ${parent} on ${id}`,
      `Select another --directory, or create a new one as root: install -d -o ${user} DIRECTORY`,
    );
  else if (freeBytes < neededBytes)
    add(
      `${parent} on ${id} has ${formatBytes(freeBytes)} of free disk space, but the rehearsal needs ${formatBytes(neededBytes)}`,
      'Select another --directory. With --no-workload and --transfer-mode link, one copy of the data is enough.',
    );
  if (rehearsal.transferMode === 'clone' && values('reflink').length === 0)
    add(
      `${parent} on ${id} does not support transfer mode clone`,
      'Select another --transfer-mode, or a file system with reflinks.',
    );
  if (values('earlier').includes('foreign'))
    add(
      `${dataDir} on ${id} exists, and is not the copy of a rehearsal`,
      'Move it away, or select another --directory.',
    );
  if (values('earlier').includes('kept'))
    add(
      `the rehearsal would replace the copy that an earlier one has kept in ${dataDir} on ${id}`,
      'Select another --directory and --port.',
      { code: 'COPY_KEPT', acceptAs: 'replace-kept-copy' },
    );
  for (const reason of values('unisolated'))
    add(
      `${id} cannot block the outbound connections of the copy (${reason}). Statements, triggers and materialized views could change other servers through dblink or foreign tables`,
      'Install Perl or Python 3 there, or block those connections with a firewall.',
      { code: 'COPY_NOT_ISOLATED', acceptAs: 'unisolated-copy' },
    );
  return obstacles;
}

/** A refused connection shows that the port is free, and that no firewall drops the packets. */
export async function portObstacles({ hostCtx }: Rehearsal, hasEarlierCopy: boolean): Promise<Obstacle[]> {
  const { host, port: first } = endpointOf(hostCtx.spec);
  for (const port of [first, first + 1]) {
    const socket = createConnection({ host, port });
    const failure = await once(socket, 'connect', { signal: AbortSignal.timeout(5000) }).then(
      () => undefined,
      (error: unknown) => errorCode(error) ?? messageOf(error),
    );
    socket.destroy();
    if (failure === undefined && !hasEarlierCopy)
      return [
        hostProblem(
          `port ${port} on ${host} is in use`,
          'Select another --port. The copy also uses the next one.',
        ),
      ];
    if (failure === 'ENOTFOUND' || failure === 'EAI_AGAIN')
      return [
        hostProblem(
          `the worker cannot resolve the host name ${host}`,
          'If the name is an SSH alias, also specify the address of the host with --address.',
        ),
      ];
    if (failure !== undefined && failure !== 'ECONNREFUSED')
      return [
        hostProblem(
          `the worker cannot reach port ${port} on ${host} (${failure === 'ABORT_ERR' ? 'timeout' : failure})`,
          `Open ports ${first} and ${first + 1} for the worker, or select another --address or --port.`,
        ),
      ];
  }
  return [];
}

export function layoutNotes(
  { cluster, rehearsal, hostCtx }: Rehearsal,
  hasWorkload: boolean,
  fact: (name: string) => string | undefined,
): string[] {
  const hostOf = (node: NodeSpec): string => endpointOf(node).host.replace('localhost', '127.0.0.1');
  const neighbors = cluster.nodes.filter((node) => hostOf(node) === hostOf(hostCtx.spec)).map(({ id }) => id);
  return [
    neighbors.length > 0 &&
      `the copy shares its host with ${listed(neighbors)}, and competes for CPU time, memory and disk I/O there`,
    rehearsal.workload.enabled &&
      !hasWorkload &&
      'no statements are compared, because no database has pg_stat_statements. Create that extension, or use `--log FILE` or `--queries FILE`',
    fact('unconfined') !== undefined &&
      `the kernel of ${hostCtx.id} lacks Landlock, so a function that writes files, as with COPY TO, also does so there`,
    fact('earlier') === 'abandoned' &&
      `the rehearsal replaces the copy that an earlier one has left in ${hostCtx.dataDir}`,
  ].filter((note) => note !== false);
}
