import { condition, isCancellation } from '@temporalio/workflow';
import { seesToPrimary } from '../../core/plan/capabilities.js';
import { watch } from './activities.js';
import { beside } from './beside.js';
import { addEvent, recordError } from './record.js';
import type { Run } from './run.js';

/** An operator may take a day; clients do not wait for that. @returns false: it has failed */
export async function writesFirst(run: Run): Promise<boolean> {
  try {
    await run.procedure.settle?.(run);
    return true;
  } catch (error) {
    recordError(run, 'Could not reconcile the primary and its replicas', error);
    return false;
  }
}

/** How soon a repair that has failed is tried again, ms. */
const againMs = 60_000;

/** Nodes that nothing is done to are looked at so many times less often than those of a step. */
const leisure = 50;

/**
 * Wait between two steps, until `isOver` or for `ms` at most. A failover meanwhile is seen to at once, and ends the wait too.
 *
 * @param show sets the status, which a group without a primary takes over for a while
 * @returns whether the time is over
 */
export async function attend(
  run: Run,
  show: () => void,
  isOver: () => boolean,
  ms: number,
): Promise<boolean> {
  const { state, procedure } = run;
  const { means } = state.plan ?? {};
  const isOurs =
    (seesToPrimary(means) || means?.attaches === true) && state.steps.some((s) => s.id === 'prepare');
  for (;;) {
    show();
    const known = run.roles;
    const hasMoved = (): boolean => run.roles !== known;
    const wait = (): Promise<boolean> => condition(() => isOver() || hasMoved(), ms);
    const watched = (): Promise<boolean> =>
      isOurs && procedure.settle ? beside(() => watchRoles(run), wait) : wait();
    const inTime = await (procedure.meanwhile?.(run, watched) ?? watched());
    if (!hasMoved() || isOver()) return !inTime;
    // The run's own steps since its last wait may have moved them, too.
    if (known !== undefined)
      addEvent(run, 'step', `Replication roles changed (${describeRoles(run.roles ?? '')})`);
    if (!(await writesFirst(run))) {
      run.roles = undefined;
      show();
      await condition(isOver, Math.min(ms, againMs));
      return false;
    }
    // The first look only learns how things are.
    if (known !== undefined) return false;
  }
}

/** Formats the result of `watchPrimaries`, which lists `NODE: ROLE [UPSTREAM]` for each node. */
const describeRoles = (roles: string): string =>
  roles.replaceAll(': silent', ': unknown').replaceAll(/: (replica|learner) /g, ': $1 of ');

async function watchRoles(run: Run): Promise<void> {
  try {
    run.roles = await watch('watchPrimaries', 'Monitor the cluster for failovers', {
      ...run.target,
      known: run.roles,
      pollMs: run.settings.poll * leisure,
    });
  } catch (error) {
    if (!isCancellation(error)) recordError(run, 'Could not monitor the cluster for failovers', error);
  }
}
