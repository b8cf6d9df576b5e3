import type { Ending, Work } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';
import { withOnly } from '../../core/with-only.js';
import { applyInterrupt } from './attempt.js';
import { type Iteration, withChecks } from './checks.js';
import { Interrupted } from './failure.js';
import { withProbeMonitor } from './probe-stalls.js';
import type { Run } from './run.js';
import { safePoint } from './safe-point.js';

/**
 * Calls `iterate`, which observes the cluster and executes one step, until the run completes, fails or is
 * aborted. Pause, rollback and abort requests are applied between iterations, and custom checks run as
 * iterations of their own. `iterate` returns `complete` if no step remains.
 */
export const loop: typeof runIterations = (run, work, iterate) =>
  withProbeMonitor(run, () => runIterations(run, work, withChecks(run, iterate)));

async function runIterations<R extends Run>(run: R, work: Work, iterate: Iteration<R>): Promise<Ending> {
  const { state } = run;
  for (;;) {
    try {
      await safePoint(run, state.direction === 'forward' ? work : 'rolling-back');
    } catch (error) {
      if (!(error instanceof Interrupted)) throw error;
      if (!(await applyInterrupt(run))) return 'aborted';
      continue;
    }
    const result = await iterate(run);
    switch (result) {
      case 'done':
        break;
      case 'complete':
        if (state.direction === 'back') return 'rolled-back';
        // Iterate once more to apply a request that arrived during the last step.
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
 * Restricts later activities to the given nodes, so that they ignore nodes that are not currently members.
 * `undefined` selects all configured nodes.
 */
export function targetNodes(run: Run, nodes: readonly NodeId[] | undefined): void {
  const { cluster } = run.state.spec;
  run.target = { ...run.target, cluster: nodes ? withOnly(cluster, nodes) : cluster };
}

/** How long unresponsive members are polled before the step fails. */
export const memberTimeoutMs = 30_000;
