import { unexpectedErrors } from '../../patroni/clients.js';
import { untilCleanedUp, versionsOf } from '../../patroni/cluster.js';
import { runPatroniScenario, type ServedCluster } from '../patroni.js';
import { upgradeActivities } from './postgres.js';
import { crashScenario, type CrashScenario } from './scenario.js';

/** Returns the crash scenario (see `scenario.ts`) for an upgrade under Patroni on the test machines. */
export const patroniCrashes = (): Record<string, CrashScenario> => ({
  patroni: crashScenario<ServedCluster>(
    {
      title: 'a rolling upgrade 17.5 → 17.10 under Patroni, behind PgBouncer and HAProxy',
      activities: upgradeActivities,
      switchover: { from: 'n1', steps: ['fence', 'promote', 'rejoin'] },
      outcome: 'completed',
    },
    {
      // As recommended for production, a second worker continues while the first restarts. Every kill within
      // the switchover counts against its time limit, and a busy host restarts workers slowly.
      run: (steps) => runPatroniScenario({ ...steps, workers: 2 }, { timeouts: { switchover: '2m' } }),
      async judge(expect, { sample }) {
        await untilCleanedUp(sample);
        expect('versions', await versionsOf(sample), ['17.10', '17.10', '17.10']);
        const report = await sample.clients.finish();
        expect('writes that clients have lost', report.lost, 0);
        expect('errors of clients', unexpectedErrors(report), []);
      },
    },
  ),
});
