import { Command, Option } from 'commander';
import type { ControlAction } from '../../../core/index.js';
import { controlActions } from '../../../core/run/control.js';
import type { Cli } from '../cli.js';
import { byOption, durationOption, verboseOption, printSignedOption } from '../options.js';
import type { PlainControl } from '../actions/control.js';

export const plainControls = controlActions.filter(
  (a): a is PlainControl => a !== 'rejoin' && a !== 'reschedule',
);

const descriptions: Readonly<Record<PlainControl, string>> = {
  pause: 'Pause a run after the current step.',
  resume:
    'Resume a paused run.\n\nThis command clears every pause, including those requested by other operators or by a release train.',
  approve:
    'Approve the step that is waiting for approval.\n\nBoth --step and --plan-hash are required. If you omit them, rollgate prints the complete command for the pending approval.',
  reject: 'Reject the step that is waiting for approval.',
  retry: 'Retry the failed step of a blocked run.',
  skip: 'Skip the failed node and continue with the others.\n\nThe skipped node is left in its current state. If a major upgrade is blocked because the source or target cluster is unreachable, this command permanently abandons that cluster.',
  rollback:
    'Roll back a run or a completed rolling upgrade.\n\nRolling back an upgrade returns the cluster to its previous version, with the same health checks as the upgrade. A rollback is impossible after the point of no return that the plan shows.',
  abort:
    'End a run early.\n\nThe run stops at the next safe point between steps. In a rolling upgrade, each node keeps its current version. An in-place major upgrade is rolled back unless the new version has accepted writes. A blue/green upgrade deletes the copied data from the target, and cannot be aborted during or after the cutover. A cluster growth removes the node that is joining.',
  proceed:
    'Start one step outside the maintenance window.\n\nThe step that is waiting for a maintenance window or for the end of a change freeze starts immediately. Later steps still follow the schedule.',
};

const stepControls: readonly ControlAction[] = ['approve', 'reject', 'skip', 'proceed'];

export function controlCommand(cli: Cli, action: PlainControl): Command {
  const command = new Command(action)
    .description(descriptions[action])
    .argument('<cluster>', 'Cluster name or workflow ID')
    .addOption(
      new Option('--reason <text>', 'Reason to record in the run history').makeOptionMandatory(
        action === 'proceed',
      ),
    )
    .addOption(byOption());
  if (stepControls.includes(action))
    command.option('--step <id>', 'ID of the step that this request applies to');
  if (action === 'approve') command.option('--plan-hash <hash>', 'Hash of the plan that you reviewed');
  if (action === 'retry')
    command.addOption(
      durationOption(
        '--max-write-pause <duration>',
        'In a blue/green major upgrade, replace cutover.maxWritePause for the rest of the run',
      ),
    );
  if ([...stepControls, 'pause', 'abort', 'retry'].includes(action)) command.addOption(printSignedOption());
  if (action === 'skip')
    command.option(
      '-y, --yes',
      'In a major upgrade, abandon the unreachable cluster without a confirmation prompt',
    );
  if (action === 'rollback')
    command
      .addOption(verboseOption())
      .option('-y, --yes', 'Roll back a completed upgrade without a confirmation prompt');
  // Rolling back a completed upgrade starts and watches a new run. `gracefulAction` leaves the handling of
  // Ctrl-C to that watcher, whereas `action` exits immediately.
  const toAction = action === 'rollback' ? cli.gracefulAction : cli.action;
  return command.action(toAction(async () => (await import('../actions/control.js')).sendControl(action)));
}
