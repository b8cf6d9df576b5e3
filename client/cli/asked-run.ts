import type { Command } from 'commander';
import { type ClusterSpec, type Kind, type Plan, RollgateError, type RunState } from '../../core/index.js';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import { describePlan } from '../../core/plan/describe.js';
import { approveCommand, decisionText } from '../../core/run/view.js';
import type { RunHandle } from '../run-handle.js';
import { checkCluster, loadSpecs } from '../spec/index.js';
import type { Invocation } from './cli.js';
import { exitCodeOfPlan, exitCodes } from './print-error.js';
import { outcomeLine } from './run-lines.js';
import { livingRun, tellStarted } from './watch-run.js';

/* What the commands share that need no document but the Cluster. */

export interface AskedOptions {
  readonly accept?: readonly string[];
  readonly approveBefore?: readonly string[];
  readonly yes?: boolean;
}

export const addAskedOptions = (command: Command): Command =>
  command
    .option('--accept <name...>', 'a risk that you accept, by the name that the plan prints')
    .option(
      '--approve-before <step...>',
      'what waits until somebody approves it: start, switchover, finish, or the id of a step in the plan',
    )
    .option('-y, --yes', 'start without asking');

/** The only cluster of a file. @param kind the document that the command stands for */
export const clusterIn = async (run: Invocation, file: string, kind: Kind): Promise<ClusterSpec> =>
  checkCluster(
    await loadSpecs([file], run.plugins),
    `Use "rollgate start" with a ${kind} that names its cluster.`,
  );

interface AskedRun {
  readonly question: string;
  readonly isAgreed: boolean | undefined;
  plan(): Promise<Plan>;
  start(expectPlan: string): Promise<RunHandle>;
}

/** Show the plan, ask, run exactly that, and follow it. @returns the exit code */
export async function runAsked(run: Invocation, cluster: ClusterSpec, asked: AskedRun): Promise<number> {
  const living = await livingRun(run.client, cluster);
  if (living) throw inProgress(living.state);
  run.log(`looking at ${cluster.name} and its machines`);
  const plan = await asked.plan();
  run.log(describePlan(plan));
  const code = exitCodeOfPlan(plan);
  if (code !== exitCodes.done) return code;
  if (asked.isAgreed !== true && !(await agreed(asked.question, run.context.ask))) {
    run.log('nothing was started');
    return exitCodes.failed;
  }
  return tellStarted(run, await asked.start(plan.hash), { wait: true });
}

/** A plan of a cluster that a run has changed half would name what that run has stopped, and not the run. */
function inProgress(state: RunState): RollgateError {
  const cluster = clusterOfRun(state);
  const approve = approveCommand(state);
  return new RollgateError(
    'RUN_ALREADY_RUNNING',
    `a run is in progress; ${outcomeLine(state)}`,
    approve === undefined
      ? `${decisionText(state) ?? 'it goes on by itself'}. rollgate watch ${cluster} shows it.`
      : `it waits for approval: ${approve}`,
  );
}

async function agreed(
  question: string,
  ask: ((question: string) => Promise<string>) | undefined,
): Promise<boolean> {
  if (ask) return isYes(await ask(`${question} [y/N] `));
  throw new RollgateError(
    'USAGE',
    'nobody can be asked: the input is no terminal',
    'Give --yes to start without asking.',
  );
}

export const isYes = (answer: string): boolean => /^y(es)?$/i.test(answer.trim());
