import { type Pair, RollgateError } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import {
  changeHost,
  type CloneJob,
  failedOn,
  linesOf,
  type Machine,
  outputOf,
  realPath,
  runCloneJob,
  wordsOf,
} from '../clone/machine.js';

const work = program(import.meta.url, './work.sh');
const look = program(import.meta.url, './look.sh');
const claim = program(import.meta.url, './claim.sh');

/** What a machine of the destination has noted beside its data directory. */
interface Notes {
  readonly machine: Machine;
  /** Whose the data in that directory is. */
  readonly data: 'none' | 'ours' | 'others';
  /** The migration that has found the machine without data. */
  readonly mark?: string;
  /** It has a whole copy of the source. */
  readonly copied?: string;
  /** A standby was to be promoted there. It outlasts the copy. */
  readonly attempted?: string;
  /** Where that copy leaves the source: it is spent on one attempt from then on. */
  readonly position?: string;
  readonly promoted?: string;
  /** The system identifier of the destination. */
  readonly identity?: string;
  /** JSON: the roles that were closed on the copy. */
  readonly logins?: string;
  /** The destination may have taken writes since. The value: how the source has committed. */
  readonly whole?: 'synchronous' | 'asynchronous';
  /** It was seen closed afterwards, and the source open for good. */
  readonly condemned?: string;
}

export const markOf = ({ source, destination }: Pair): string => `${source.name} to ${destination.name}`;

/** @param note is written first, if the machine is marked */
export async function notesOf(
  machine: Machine,
  ...note: [] | [name: 'attempted' | 'identity' | 'whole' | 'condemned', value: string]
): Promise<Notes> {
  if (note.length > 0) await machine.host.lock.claim(machine.ctx);
  const said = await outputOf(machine, 'read the upgrade state files', {
    script: look,
    args: [machine.dataDir, ...note],
  });
  const entries = linesOf(said).map((line) => /^(\S+) (.*)$/.exec(line)?.slice(1) ?? []);
  return { ...Object.fromEntries(entries), machine } as Notes;
}

export const notesOfAll = (machines: readonly Machine[]): Promise<Notes[]> =>
  Promise.all(machines.map((machine) => notesOf(machine)));

interface Claim {
  readonly former: string;
  readonly later: string;
  readonly user: string;
  readonly places: readonly string[];
}

/** @throws SYSTEM_REFUSED when it has data, or the mark of another migration */
export async function markMachine(machine: Machine, pair: Pair, claimed: Claim): Promise<void> {
  const { former, later, user, places } = claimed;
  const args = [machine.dataDir, markOf(pair), former, later, user, ...places];
  await changeHost(machine, 'reserve the data directory for the upgrade', { script: claim, args });
}

/** Whatever is on the machine then is not ours any more. */
export async function unmark(machine: Machine): Promise<void> {
  // The mark goes last, so that what is cut off is found again.
  const script = `${work}\n[ ! -d "$work" ] || { find "$work" -mindepth 1 -maxdepth 1 ! -name mark -exec rm -rf {} + && rm -rf "$work"; }`;
  await changeHost(machine, "remove the upgrade's working directory", { script, args: [machine.dataDir] });
}

/** The exit codes of `fail_with_log` in server.sh. */
const [mayPass, spent] = [75, 76];

/**
 * Whatever works on the copy is a job in one place, so that it ends what worked on it before.
 * @returns its output
 * @throws MIGRATION_RESTART when the copy is of no more use; SYSTEM_UNREACHABLE when another try may do; SYSTEM_REFUSED
 */
export async function onCopy(machine: Machine, what: string, job: CloneJob): Promise<string> {
  const { id, dataDir } = machine;
  const ended = await runCloneJob(machine, `${await realPath(machine, dataDir)}.rollgate-major/job`, job);
  if (ended.code === 0) return ended.stdout;
  const seen = `could not ${what} on ${id}: ${wordsOf(ended.stderr)}`;
  if (ended.code === spent)
    throw new RollgateError('MIGRATION_RESTART', seen, 'Retry the run to start over with a new copy.');
  // A shell gives 128 and more for a program that a signal has ended.
  if (ended.code !== mayPass && ended.code < 128) throw failedOn(id, what, ended);
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    seen,
    `Check that the source is running and reachable from ${id}, and that ${id} has free disk space. rollgate retries automatically.`,
  );
}
