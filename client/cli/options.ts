import { type Command, InvalidArgumentError, Option } from 'commander';
import { whoAmI } from './cli.js';
import { Duration, type FormationStage, formationStages, type RunState } from '../../core/index.js';
import { formerMajorUpgradeFlag } from '../spec/former-spellings.js';

/** `-f a.yaml -f b.yaml` */
export const fileOption = (what: string): Option =>
  new Option('-f, --file <file>', `File or directory containing ${what}; repeatable`).argParser<string[]>(
    (file, files) => [...(Array.isArray(files) ? files : []), file],
  );

/** `--plugin a.js --plugin b.js`, or `a.js,b.js` as the environment has it */
export const pluginOption = (): Option =>
  new Option(
    '--plugin <file>',
    'Plugin module that adds support for other systems, host kinds or proxies; repeatable',
  )
    .env('ROLLGATE_PLUGINS')
    .argParser<string[]>((files, others) => [
      ...(Array.isArray(others) ? others : []),
      ...files.split(',').filter((file) => file !== ''),
    ]);

/** Its value is in milliseconds. */
export const durationOption = (flags: string, what: string): Option =>
  new Option(flags, what).argParser(parseDuration);

export const byOption = (of: 'run' | 'train' = 'run'): Option =>
  new Option('--by <name>', `Operator name to record in the ${of} history`).default(whoAmI(), 'current user');

export const verboseOption = (): Option =>
  new Option(
    '--verbose',
    'Show the full plan, including the actions, gates and rollback method of each step',
  );

/** Adds `--major-upgrade` and its hidden former spelling. Read the value with `selectedMajorUpgrade`. */
export const addMajorUpgradeOption = (command: Command): Command =>
  command
    .option('--major-upgrade <name>', 'Select a MajorUpgrade document by name')
    .addOption(new Option(formerMajorUpgradeFlag).hideHelp().conflicts('majorUpgrade'));

export const timeoutOption = (): Option =>
  durationOption(
    '--timeout <duration>',
    'Stop waiting after this duration, such as 30m, and exit with code 124',
  );

/** `--stage init --stage serve`; in the order in which they are taken, whatever the order in which they are named. */
export const stageOption = (): Option =>
  new Option('--stage <stage>', `Plan only this stage (${formationStages.join(', ')}); repeatable`)
    .default(formationStages, 'all')
    .argParser<readonly FormationStage[]>((text, before) => {
      const stage = formationStages.find((s) => s === text);
      if (!stage) throw new InvalidArgumentError(`Expected one of: ${formationStages.join(', ')}.`);
      const named = before === formationStages ? [] : before;
      return formationStages.filter((s) => s === stage || named.includes(s));
    });

/** Milliseconds. */
function parseDuration(text: string): number {
  const parsed = Duration.safeParse(text);
  if (!parsed.success)
    throw new InvalidArgumentError('Expected a duration such as 500ms, 30s, 5m, 2h or 1d.');
  return parsed.data;
}

export function parseCount(text: string): number {
  const count = Number(text);
  if (!Number.isInteger(count) || count < 1) throw new InvalidArgumentError('Expected a positive integer.');
  return count;
}

/** What the user named on the command line, so that a command that goes on from here can name it too. */
export interface NamedFiles {
  readonly file: readonly string[];
  readonly formation?: string;
}

/** `-f cluster.yaml -f 'my formation.yaml' --formation two` */
export function fileArguments({ file, formation }: NamedFiles): string {
  return [
    ...file.map((f) => `-f ${quoted(f)}`),
    ...(formation === undefined ? [] : [`--formation ${quoted(formation)}`]),
  ].join(' ');
}

/** A hint that a run wrote, which does not know what its documents were read from: with the files in their place. */
export const withFiles = (hint: string, files: NamedFiles): string =>
  hint.replace(/-f FILE\b(?: \(the files of cluster [^)]*\))?/g, () => fileArguments(files));

/** A run's state whose hints name the user's files. */
export const stateWithFiles = (state: RunState, files: NamedFiles): RunState => ({
  ...state,
  resumeHint: withFiles(state.resumeHint, files),
  leftUndone: state.leftUndone.map((l) => ({ ...l, command: withFiles(l.command, files) })),
});

/** As a POSIX shell reads it back. */
const quoted = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

export interface FollowOptions {
  readonly wait?: boolean;
  readonly timeout?: number;
  readonly exitOnApproval?: boolean;
}

export const planHashOption = (): Option =>
  new Option(
    '--plan-hash <hash>',
    'Hash of the plan that you reviewed; if the plan has changed, the run stops without making changes',
  );

/** The options of every command that starts a run: whether and how it is followed. */
export const addFollowOptions = (command: Command): Command =>
  command
    .option('--wait', 'Watch the run until it finishes, including while it waits for approval')
    .addOption(timeoutOption())
    .option('--exit-on-approval', 'With --wait, exit with code 5 when a step is waiting for approval');
