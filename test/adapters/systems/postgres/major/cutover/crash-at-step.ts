import type { Side } from '../../../../../../core/index.js';
import { until } from '../../../../../../lab/postgres/sample-cluster.js';
import type { CutoverPair } from './cutover-pair.js';

/**
 * Simulates a worker crash at the given step. The call hangs there forever, and its database sessions are
 * terminated, except those that already hold a snapshot.
 */
export async function crashAtStep<Step>(
  clusters: CutoverPair,
  crashStep: Step,
  call: (onStep: (step: Step) => Promise<void>) => Promise<unknown>,
): Promise<void> {
  const reached = await new Promise<boolean>((resolve, reject) => {
    call((step) => {
      if (step !== crashStep) return Promise.resolve();
      resolve(true);
      return new Promise(() => undefined);
    }).then(() => {
      resolve(false);
    }, reject);
  });
  if (!reached) throw new Error(`it ended without having come to ${String(crashStep)}`);
  for (const side of ['source', 'destination'] satisfies Side[]) {
    const fenceSessions = `FROM pg_stat_activity WHERE application_name = 'rollgate fence'
      OR (application_name LIKE 'rollgate hold fence%' AND wait_event IS DISTINCT FROM 'PgSleep')`;
    await clusters.sql(side, `SELECT pg_terminate_backend(pid) ${fenceSessions}`);
    await until(
      'its sessions are gone',
      async () => (await clusters.sql(side, `SELECT pid ${fenceSessions}`)).length === 0,
    );
  }
}
