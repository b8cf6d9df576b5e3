import { describe, expect, it } from 'vitest';
import { type Plan, RollgateError, type RunState } from '../../core/index.js';
import type { RollgateClient, Train, TrainHandle } from '../../client/index.js';
import { fakeRun, type RecordedControl as Told } from '../support/client/fake-client.js';
import { allCommands, pathOf } from '../support/client/program.js';
import { rollgate } from '../support/client/rollgate.js';
import { ended, plan, waiting } from '../support/client/run-states.js';
import { ofRelease, readJson, type Release, releases } from './release.js';

interface Commands {
  /** Command → flags → the values that they take, where they are listed. */
  readonly options: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>;
  readonly lines: readonly { readonly line: string; readonly exit: number; readonly given?: string }[];
}

const commandsOf = (release: Release) => readJson(ofRelease(release, 'commands.json')) as Commands;

const runs: Readonly<Record<string, RunState>> = {
  waiting: waiting(),
  completed: ended('completed'),
  failed: ended('failed'),
  'rolled-back': ended('rolled-back'),
  'left-undone': ended('failed', { leftUndone: [{ what: 'w', command: 'c', error: 'e' }] }),
};

/** A train in a state that 7f9897c1 stored, such as `train-halted`. It accepts every request. */
function recordedTrain(given: string): Promise<TrainHandle> {
  const train = readJson(ofRelease('7f9897c1', 'records', `${given.replace('-', '/')}.json`)) as Train;
  const status = () => Promise.resolve(train);
  const run = fakeRun([]);
  return Promise.resolve({ ...run, name: 'postgres-17.10', status, wait: status, update: run.resume });
}

/** A cluster whose plan is of a kind, or whose run stands so. */
function clientOf(given: string, told: Told[]): Partial<RollgateClient> {
  const state = runs[given];
  const planned = () => Promise.resolve({ ...plan, kind: state ? 'possible' : (given as Plan['kind']) });
  const run = () =>
    state
      ? Promise.resolve(fakeRun([state], told))
      : Promise.reject(new RollgateError('RUN_NOT_FOUND', 'there is no run', 'rollgate list'));
  return {
    planRun: planned,
    startRun: run,
    get: run,
    startTrain: () => recordedTrain(given),
    getTrain: () => recordedTrain(given),
    list: () => Promise.resolve([]),
  };
}

/** As a shell hands it on; files are those of the release. */
const words = (release: Release, line: string): string[] =>
  (line.match(/"[^"]*"|\S+/g) ?? []).map((word) =>
    word.endsWith('.yaml') ? ofRelease(release, 'examples', word) : word.replaceAll('"', ''),
  );

describe.each(releases)('R-KEEP-1: command lines that were written for %s', (release) => {
  it.each(commandsOf(release).lines)('$given: $line ends with $exit', async ({ line, exit, given = '' }) => {
    const told: Told[] = [];
    const { code, stderr } = await rollgate(words(release, line), { client: clientOf(given, told) });
    expect(code, stderr).toBe(exit);
  });

  it.each(Object.entries(commandsOf(release).options))('rollgate %s has its flags', (name, flags) => {
    const command = allCommands.find((candidate) => pathOf(candidate) === name);
    expect(command).toBeDefined();
    for (const [flag, choices] of Object.entries(flags)) {
      // A superseded flag or choice is hidden from the help. The placeholder of a value can change.
      const shape = (text: string): string => text.replace(/<\w+/, '<');
      const option = command?.options.find((candidate) => shape(candidate.flags) === shape(flag));
      expect(option, flag).toBeDefined();
      for (const choice of choices) expect(() => option?.parseArg?.(choice, undefined)).not.toThrow();
    }
  });
});
