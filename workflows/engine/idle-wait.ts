import { condition, isCancellation } from '@temporalio/workflow';
import { reconcilesPrimary } from '../../core/plan/capabilities.js';
import { watchIdly } from './activities.js';
import { withMonitor } from './monitor.js';
import { addEvent, recordError } from './record.js';
import type { Run } from './run.js';

/*
 * Keeps the cluster writable while a run waits between steps, for example for a maintenance window. The run
 * monitors replication roles and reconciles the primary and its replicas when they change.
 */

/** Lets clients write during a long wait. */
export async function tryReconcile(run: Run): Promise<boolean> {
  try {
    await run.procedure.reconcile?.(run);
    return true;
  } catch (error) {
    recordError(run, 'Could not reconcile the primary and its replicas', error);
    return false;
  }
}

const retryMs = 60_000;

const idlePollFactor = 50;

/**
 * Waits until `isOver` returns true or the timeout expires. A failover is reconciled immediately and also
 * ends the wait.
 * @param showStatus Sets the waiting status. It is called repeatedly, because reconciliation can temporarily
 * mark the run as blocked.
 * @returns Whether the timeout expired.
 */
export async function waitAndReconcile(
  run: Run,
  showStatus: () => void,
  isOver: () => boolean,
  timeoutMs: number,
): Promise<boolean> {
  const { state, procedure } = run;
  const { means: capabilities } = state.plan ?? {};
  // Monitor only if the database relies on rollgate to ensure a primary or to point replicas at it
  // (`attaches`), and only once the run has reached `prepare`, the step that locks the nodes.
  const managesRoles =
    (reconcilesPrimary(capabilities) || capabilities?.attaches === true) &&
    state.steps.some((s) => s.id === 'prepare');
  for (;;) {
    showStatus();
    const previousRoles = run.roles;
    const rolesChanged = (): boolean => run.roles !== previousRoles;
    const wait = (): Promise<boolean> => condition(() => isOver() || rolesChanged(), timeoutMs);
    const monitoredWait = (): Promise<boolean> =>
      managesRoles && procedure.reconcile ? withMonitor(() => watchRoles(run), wait) : wait();
    const inTime = await (procedure.duringWait?.(run, monitoredWait) ?? monitoredWait());
    if (!rolesChanged() || isOver()) return !inTime;
    // The change may also result from steps that the run executed since its previous wait.
    if (previousRoles !== undefined)
      addEvent(run, 'step', `Replication roles changed (${describeRoles(run.roles ?? '')})`);
    if (!(await tryReconcile(run))) {
      // Forget the roles, so that the caller's next wait sees a change and reconciles again.
      run.roles = undefined;
      showStatus();
      await condition(isOver, Math.min(timeoutMs, retryMs));
      return false;
    }
    // The first observation only establishes a baseline, so it does not end the wait.
    if (previousRoles !== undefined) return false;
  }
}

/** Formats the result of `watchPrimaries`, which lists `NODE: ROLE [UPSTREAM]` for each node. */
const describeRoles = (roles: string): string =>
  roles.replaceAll(': silent', ': unknown').replaceAll(/: (replica|learner) /g, ': $1 of ');

async function watchRoles(run: Run): Promise<void> {
  try {
    run.roles = await watchIdly('watchPrimaries', 'Monitor the cluster for failovers', {
      ...run.target,
      known: run.roles,
      pollMs: run.settings.poll * idlePollFactor,
    });
  } catch (error) {
    if (!isCancellation(error)) recordError(run, 'Could not monitor the cluster for failovers', error);
  }
}
