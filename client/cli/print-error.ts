import { CommanderError } from 'commander';
import { counted } from '../../core/format.js';
import { chaptersOf, isOver, type Plan, RollgateError, type RunState } from '../../core/index.js';
import { outcomeOf, waitsFor } from '../../core/run/status.js';
import { describeProblem, SpecError, type SpecProblem } from '../spec/index.js';
import { type CliContext, Interrupted, type OutputFormat, paintFor } from './cli.js';

/** Tell an error on stderr, for `json` and `ndjson` on stdout too, and return the exit code it means. */
export function printError(context: CliContext, error: unknown, output: OutputFormat): number {
  // Help and version end by an "error" too.
  if (error instanceof CommanderError && error.exitCode === 0) return exitCodes.done;
  const told = inWords(error);
  const paint = paintFor(context.stderr, context.env);
  const lines = [
    told.code === undefined ? told.message : `${paint('red', `error ${told.code}:`)} ${told.message}`,
    ...(told.problems ?? []).flatMap((p) => [describeProblem(p), `  Fix: ${p.remedy}`]),
    ...(told.remedy === undefined ? [] : [`  ${told.code === undefined ? '' : 'Fix: '}${told.remedy}`]),
  ];
  context.stderr.write(`${lines.join('\n')}\n`);
  if (output !== 'text') {
    const { code = 'INTERRUPTED', message, remedy, problems, exitCode } = told;
    const value = { error: { code, message, remedy, problems }, exitCode };
    context.stdout.write(`${JSON.stringify(value, undefined, output === 'json' ? 2 : undefined)}\n`);
  }
  return told.exitCode;
}

interface Told {
  /** None for an interruption, which is no error. */
  readonly code?: string;
  readonly message: string;
  readonly remedy?: string;
  readonly problems?: readonly SpecProblem[];
  readonly exitCode: number;
}

function inWords(error: unknown): Told {
  if (error instanceof Interrupted) {
    return { message: error.message, remedy: error.remedy, exitCode: exitCodes.interrupted };
  }
  if (error instanceof CommanderError && error.code === 'commander.help')
    return new RollgateError('USAGE', 'no command specified', 'Specify one of the commands listed above.');
  if (error instanceof CommanderError) {
    const remedy = 'Run "rollgate --help" or "rollgate <command> --help" for usage information.';
    return new RollgateError('USAGE', error.message.replace(/^error: /, ''), remedy);
  }
  if (error instanceof SpecError) {
    const { code, problems, exitCode } = error;
    const message = `found ${counted(problems.length, 'problem')} in the input files`;
    return { code, message, problems, exitCode };
  }
  if (error instanceof RollgateError) return error;
  // A defect of ours: the stack is what its report needs.
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return {
    code: 'INTERNAL',
    message,
    remedy: 'This is a bug in rollgate. Please report it and include this output.',
    exitCode: exitCodes.failed,
  };
}

/** What the process says at its end. Errors bring their own code from the error catalogue. */
export const exitCodes = {
  done: 0,
  failed: 1,
  usage: 2,
  rolledBack: 3,
  compensationIncomplete: 4,
  waitingForApproval: 5,
  notFoundOrRunning: 6,
  planAlreadyDone: 10,
  waitTimedOut: 124,
  interrupted: 130,
} as const;

/** The exit code that a run's state means. What is left undone or still borrowed outweighs how the run ended. */
export function exitCodeOf(state: RunState): number {
  const outcome = outcomeOf(state);
  if (outcome === 'running' || !isOver(state))
    return waitsFor(state) ? exitCodes.waitingForApproval : exitCodes.done;
  const undone = chaptersOf(state).some((c) => c.leftUndone.length > 0 || c.borrowed.length > 0);
  if (undone) return exitCodes.compensationIncomplete;
  if (outcome === 'rolled-back') return exitCodes.rolledBack;
  return outcome === 'completed' ? exitCodes.done : exitCodes.failed;
}

export const exitCodeOfPlan = ({ kind }: Pick<Plan, 'kind'>): number =>
  ({ possible: exitCodes.done, done: exitCodes.planAlreadyDone, refused: exitCodes.failed })[kind];
