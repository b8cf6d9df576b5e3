import { phaseOf, waitsFor } from '../../../core/run/status.js';
import { Command, Option } from 'commander';
import type { ControlAction, RunState } from '../../../core/index.js';
import { clusterOfRun, controlActions, isOver, RollgateError } from '../../../core/index.js';
import type { RunHandle } from '../../run-handle.js';
import { wayBack } from '../../way-back.js';
import { isYes } from '../asked-run.js';
import type { Cli } from '../cli.js';
import { byOption } from '../options.js';
import { exitCodes } from '../print-error.js';
import { upgradeAsked } from './upgrade.js';
import { approveCommand } from '../../../core/run/view.js';

interface ControlOptions {
  readonly by: string;
  readonly reason?: string;
  readonly step?: string;
  readonly planHash?: string;
  readonly yes?: boolean;
}

/** Whoever gives a node back waits for what becomes of it, and calendars come from files: those are commands of their own. */
type PlainControl = Exclude<ControlAction, 'rejoin' | 'reschedule'>;

export const plainControls = controlActions.filter(
  (a): a is PlainControl => a !== 'rejoin' && a !== 'reschedule',
);

const descriptions: Readonly<Record<PlainControl, string>> = {
  pause: 'hold a run at its next safe point',
  resume: 'let a paused run go on, whoever has paused it',
  approve: 'let the step that waits for approval begin',
  reject: 'refuse the step that waits for approval',
  retry: 'try the failed step of a blocked run again',
  skip: 'leave the node of the failed step as it is and go on with the others; in a major version upgrade: give up the side that is lost',
  rollback: 'go back to the former version, with the same gates; also after an upgrade that has completed',
  abort: 'stop a run at its next safe point; nodes keep the version they have',
  proceed: 'let the one step that waits for a window, or for the end of a freeze, begin now',
};

/** Controls that are about one step. */
const ofStep: readonly ControlAction[] = ['approve', 'reject', 'skip', 'proceed'];

export function controlCommand(cli: Cli, action: PlainControl): Command {
  const command = new Command(action)
    .description(descriptions[action])
    .argument('<cluster>', 'name of the cluster, or a workflow id')
    .addOption(
      new Option('--reason <text>', 'why; recorded in the run').makeOptionMandatory(action === 'proceed'),
    )
    .addOption(byOption());
  if (ofStep.includes(action)) command.option('--step <id>', 'the step that is meant');
  if (action === 'approve') command.option('--plan-hash <hash>', 'the plan that was read');
  if (action === 'skip')
    command.option('-y, --yes', 'in a major version upgrade: give that database up without asking');
  if (action === 'rollback')
    command.option('-y, --yes', 'after an upgrade that has completed: take the cluster back without asking');
  return command.action(
    cli.action(
      async (run, cluster: string, options: ControlOptions) => {
        const handle = await run.client.get(cluster).catch((error: unknown) => {
          throw action === 'rollback' ? orByFile(error) : error;
        });
        const { by, reason, step, planHash } = options;
        if (action === 'approve' && (step === undefined || planHash === undefined)) {
          throw approveWhat(await handle.status());
        }
        if (action === 'skip' && run.context.ask && options.yes !== true) {
          const { kind } = await handle.status();
          const question = 'In a migration this gives up one of its databases for good. Go on? [y/N] ';
          if (kind === 'StorageMigration' && !isYes(await run.context.ask(question))) {
            run.log('nothing was done');
            return exitCodes.failed;
          }
        }
        const reply = await handle[action]({ by, reason, step, planHash }).catch(async (error: unknown) => {
          const ended = action === 'rollback' ? await endedState(handle, error) : undefined;
          if (!ended) throw error;
          return wayBack(ended);
        });
        if ('upgrade' in reply) return upgradeAsked(run, reply.cluster, reply.upgrade, options.yes);
        run.data(
          { action, cluster: handle.cluster, ...reply },
          `${action} accepted; takes effect ${reply.effect}`,
        );
        return exitCodes.done;
      },
      { ownsInterrupt: action === 'rollback' },
    ),
  );
}

/** Temporal may have forgotten the run, or be another one since. */
function orByFile(error: unknown): unknown {
  if (!(error instanceof RollgateError) || error.code !== 'RUN_NOT_FOUND') return error;
  const remedy = `${error.remedy} Where this is not the Temporal server of the run, or was started without its file, use that. Without the run: rollgate upgrade FILE --to FORMER-VERSION --downgrade`;
  return new RollgateError(error.code, error.message, remedy, { cause: error });
}

/** The state of a run that refuses a control because it is over. */
async function endedState(handle: RunHandle, refusal: unknown): Promise<RunState | undefined> {
  const codes: readonly string[] = ['CONTROL_REFUSED', 'RUN_NOT_FOUND'];
  if (!(refusal instanceof RollgateError) || !codes.includes(refusal.code)) return undefined;
  const state = await handle.status();
  return isOver(state) ? state : undefined;
}

/** An approval must name what was read; say what there is to read. */
function approveWhat(state: RunState): RollgateError {
  const command = approveCommand(state);
  const waiting = waitsFor(state);
  if (!waiting || command === undefined) {
    return new RollgateError(
      'USAGE',
      `approve needs --step and --plan-hash; and no approval is waiting: the run is ${phaseOf(state)}`,
      `rollgate status ${clusterOfRun(state)}`,
    );
  }
  return new RollgateError(
    'USAGE',
    `approve needs --step and --plan-hash: ${waiting.step} (${waiting.title}) of plan ${state.plan?.hash ?? '?'} waits`,
    `Read the plan, then: ${command}`,
  );
}
