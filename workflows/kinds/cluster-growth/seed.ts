import { CancellationScope } from '@temporalio/workflow';
import { type SeedCheckpoint, seedGates, seedOrder } from '../../../core/kinds/cluster-growth/seed.js';
import type { NotAfter } from '../../../core/run/activities.js';
import type { NodeId } from '../../../core/view.js';
import { act, actLong } from '../../engine/activities.js';
import { attempt, type StepResult } from '../../engine/attempt.js';
import { now, toRunFailure } from '../../engine/failure.js';
import { passGates } from '../../engine/gates.js';
import { addEvent, progressOf, setNodeStatus } from '../../engine/record.js';
import { checkInterrupt } from '../../engine/run.js';
import { lockNodes } from '../../engine/safeguards.js';
import { startChange } from '../../engine/windows.js';
import { type GrowthRun, isStepPending, resumeCommand } from './growth-run.js';
import type { SeedProgress } from '../../../core/ports/seed.js';

/*
 * Converts the standalone server `spec.seed` into the first member, before the ordinary growth starts. If the run
 * ends early, the seed is started again: as a standalone server before its data is swapped, and as a single-member
 * cluster afterward. Requests are applied between checkpoints, because a command on the host would outlive a
 * canceled activity.
 */

const seedInput = (run: GrowthRun, seed: NodeId) => ({
  ...run.target,
  seed,
  stopMs: run.settings.timeouts.stop,
  resumeHint: resumeCommand(run),
});

function recordProgress(
  { state }: GrowthRun,
  { mode, checkpoint, kept, expansion, wasRunning }: SeedProgress,
): void {
  const checkpoints = state.seed?.checkpoints ?? [];
  if (checkpoint !== '' && checkpoint !== state.seed?.checkpoint)
    checkpoints.push({ name: checkpoint, at: now() });
  // A rollback needs `wasRunning` after it has removed the mode file.
  state.seed = {
    mode,
    checkpoint,
    kept,
    expansion,
    checkpoints,
    wasRunning: wasRunning ?? state.seed?.wasRunning,
  };
}

/** Executes the next step of the conversion or its rollback. Returns `undefined` if the seed is a member. */
export function stepSeed(run: GrowthRun): Promise<StepResult | 'complete'> | undefined {
  const { seed } = run.state.spec.growth;
  if (seed === undefined || !run.state.seed) return undefined;
  if (run.state.direction === 'back') {
    if (run.state.seed.mode === 'cluster') return undefined;
    return attempt(
      run,
      {
        id: `rollback/${seed}`,
        type: 'stop',
        title: `Return ${seed} to service`,
        node: seed,
        start: 'immediately',
      },
      async () => {
        await restore(run, seed);
        return 'complete';
      },
    );
  }
  if (isStepPending(run, `init/${seed}`))
    return attempt(run, { id: `init/${seed}`, type: 'stop', title: `Convert ${seed}`, node: seed }, () =>
      convert(run, seed),
    );
  if (!isStepPending(run, `serve/${seed}`)) return undefined;
  return attempt(run, { id: `serve/${seed}`, type: 'add', title: `Start ${seed}`, node: seed }, async () => {
    await lockNodes(run);
    await act('startNode', `Start ${seed}`, { ...run.target, node: seed });
    await awaitServing(run, seed);
    await passGates(run, {
      what: `${seed} reports no blockers`,
      node: seed,
      gates: gatesOf(run, seed).unblocked,
      remedy: `${seed} is serving as a single-member cluster. Fix the problem and retry the step. To acknowledge a risk, abort the run and repeat the command with \`--accept\`.`,
    });
  });
}

async function advance(
  run: GrowthRun,
  seed: NodeId,
  checkpoint: SeedCheckpoint,
  limit?: NotAfter,
): Promise<void> {
  const input = { ...seedInput(run, seed), ...limit, checkpoint, accept: run.settings.accept };
  const progress = await actLong('advanceSeed', `Advance ${seed} to checkpoint ${checkpoint}`, input);
  recordProgress(run, progress);
  if (progress.checkpoint !== checkpoint) return;
  const content = progress.content === undefined ? '' : `: ${progress.content}`;
  addEvent(run, 'step', `${achievements[checkpoint]} ${seed}${content} (checkpoint ${checkpoint})`, seed);
}

const achievements: Record<SeedCheckpoint, string> = {
  'mode-preparing-written': 'Stopping and copying standalone server',
  'snapshot-saved': 'Copied the data of',
  'seed-restored': 'Converted the copy on',
  'seed-verified': 'Verified the converted data on',
  'seeded-finalized': 'Swapped the converted data into place on',
  serving: 'Started a single-member cluster on',
};

async function convert(run: GrowthRun, seed: NodeId): Promise<void> {
  await lockNodes(run);
  await startChange(run, seed, async (limit) => {
    setNodeStatus(run, seed, 'upgrading');
    if (!isSeedDown(run)) await advance(run, seed, 'mode-preparing-written', limit);
  });
  for (const checkpoint of seedOrder.slice(1, -1)) {
    checkInterrupt(run);
    await advance(run, seed, checkpoint);
  }
}

function gatesOf(run: GrowthRun, seed: NodeId) {
  const { group, to } = progressOf(run, seed);
  return seedGates(seed, group, to, run.settings.accept);
}

async function awaitServing(run: GrowthRun, seed: NodeId): Promise<void> {
  await passGates(run, {
    what: `${seed} is serving as a single-member cluster`,
    timeoutMs: run.settings.timeouts.start,
    node: seed,
    gates: gatesOf(run, seed).serving,
  });
  await advance(run, seed, 'serving');
  setNodeStatus(run, seed, 'complete');
}

async function restore(run: GrowthRun, seed: NodeId): Promise<void> {
  await lockNodes(run);
  const progress = await actLong('revertSeed', `Revert the conversion of ${seed}`, seedInput(run, seed));
  recordProgress(run, progress);
  const isConverted = progress.mode !== 'standalone';
  if (isConverted) addEvent(run, 'step', `The conversion of ${seed} can no longer be reverted`, seed);
  if (isConverted || run.state.seed?.wasRunning === true)
    await act('startNode', `Start ${seed}`, { ...run.target, node: seed });
  if (isConverted) return awaitServing(run, seed);
  setNodeStatus(run, seed, 'pending');
  addEvent(run, 'step', `${seed} is a standalone node with its original data`, seed);
}

/** Whether the seed is between its stop as a standalone server and its start as a member. */
export const isSeedDown = ({ state }: GrowthRun): boolean =>
  state.seed?.mode === 'preparing' || state.seed?.mode === 'seeded';

export async function restoreSeedAtEnd(run: GrowthRun): Promise<void> {
  const { seed } = run.state.spec.growth;
  if (seed === undefined) return;
  try {
    await CancellationScope.nonCancellable(() => restore(run, seed));
  } catch (error) {
    run.state.leftUndone.push({
      what: `${seed} was stopped for its conversion and could not be returned to service`,
      command: resumeCommand(run),
      error: toRunFailure(error).message,
    });
  }
}

/** Records in the seed's mode file which node is being added (`target`), and how many have joined. */
export async function recordExpansion(
  run: GrowthRun,
  { target, checkpoint }: { target?: NodeId; checkpoint?: string },
): Promise<void> {
  const { seed, add } = run.state.spec.growth;
  if (seed === undefined) return;
  const expansion = {
    target,
    done: add.filter((id) => run.state.members.includes(id)).length,
    total: add.length,
  };
  const input = { ...seedInput(run, seed), checkpoint, expansion };
  recordProgress(run, await act('recordExpansion', `Record the progress of the growth on ${seed}`, input));
}
