import type { Ending, Work } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';
import { withOnly } from '../../core/with-only.js';
import { type Answer, turn } from './attempt.js';
import { Interrupted } from './failure.js';
import { whileProbeIsWatched } from './probe-stalls.js';
import type { Run } from './run.js';
import { safePoint } from './safe-point.js';

/** Turn after turn, with a safe point before each, until nothing is left to do or nothing more can be done. */
export const loop: typeof takeTurns = (run, forward, turnOnce) =>
  whileProbeIsWatched(run, () => takeTurns(run, forward, turnOnce));

async function takeTurns<R extends Run>(
  run: R,
  forward: Work,
  turnOnce: (run: R) => Promise<Answer | 'complete'>,
): Promise<Ending> {
  const { state } = run;
  for (;;) {
    try {
      await safePoint(run, state.direction === 'forward' ? forward : 'rolling-back');
    } catch (error) {
      if (!(error instanceof Interrupted)) throw error;
      if (!(await turn(run))) return 'aborted';
      continue;
    }
    const answer = await turnOnce(run);
    switch (answer) {
      case 'done':
        break;
      case 'complete':
        if (state.direction === 'back') return 'rolled-back';
        // A request that came in the last step takes effect as in any other.
        if (run.interrupt !== undefined) break;
        return 'completed';
      case 'abort':
        return 'aborted';
      case 'give-up':
        return 'failed';
    }
  }
}

/**
 * From now on the run's activities see the cluster with these nodes only: a node that is not a member yet, or not
 * any more, has nothing to say. `undefined`: every node that is declared.
 */
export function focus(run: Run, nodes: readonly NodeId[] | undefined): void {
  const { cluster } = run.state.spec;
  run.target = {
    ...run.target,
    cluster: nodes === undefined ? cluster : withOnly(cluster, nodes),
  };
}

/** How long members that say nothing are looked at again before a run asks an operator. */
export const patienceMs = 30_000;
