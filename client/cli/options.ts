import { InvalidArgumentError, Option } from 'commander';
import { whoAmI } from './cli.js';
import { Duration, type FormationStage, formationStages, type RunState } from '../../core/index.js';

/** `-f a.yaml -f b.yaml` */
export const fileOption = (what: string): Option =>
  new Option('-f, --file <file>', `${what}, or a folder of such; repeatable`).argParser<string[]>(
    (file, files) => [...(Array.isArray(files) ? files : []), file],
  );

/** `--plugin a.js --plugin b.js`, or `a.js,b.js` as the environment has it */
export const pluginOption = (): Option =>
  new Option('--plugin <file>', 'module with systems, hosts or routers of your own; repeatable')
    .env('ROLLGATE_PLUGINS')
    .argParser<string[]>((files, others) => [
      ...(Array.isArray(others) ? others : []),
      ...files.split(',').filter((file) => file !== ''),
    ]);

/** Its value is in milliseconds. */
export const durationOption = (flags: string, what: string): Option =>
  new Option(flags, what).argParser(parseDuration);

export const byOption = (of: 'run' | 'train' = 'run'): Option =>
  new Option('--by <name>', `who; recorded in the ${of}`).default(whoAmI(), 'whoever is logged in');

export const timeoutOption = (): Option =>
  durationOption('--timeout <duration>', 'stop waiting after this time (exit code 124), e.g. 30m');

/** `--stage init --stage serve`; in the order in which they are taken, whatever the order in which they are named. */
export const stageOption = (): Option =>
  new Option('--stage <stage>', `one stage of ${formationStages.join(', ')} instead of all; repeatable`)
    .default(formationStages, 'all')
    .argParser<readonly FormationStage[]>((text, before) => {
      const stage = formationStages.find((s) => s === text);
      if (!stage) throw new InvalidArgumentError(`Needs one of ${formationStages.join(', ')}.`);
      const named = before === formationStages ? [] : before;
      return formationStages.filter((s) => s === stage || named.includes(s));
    });

/** Milliseconds. */
function parseDuration(text: string): number {
  const parsed = Duration.safeParse(text);
  if (!parsed.success) throw new InvalidArgumentError('Needs a duration such as 500ms, 30s, 5m, 2h or 1d.');
  return parsed.data;
}

export function parseCount(text: string): number {
  const count = Number(text);
  if (!Number.isInteger(count) || count < 1) throw new InvalidArgumentError('Needs a whole number above 0.');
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
