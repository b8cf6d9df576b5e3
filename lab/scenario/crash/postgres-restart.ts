import type { SampleCluster } from '../../postgres/sample-cluster.js';
import { queryEachNode, runRestartScenario, temporarySettings } from '../restart.js';
import { type CrashScenario, crashScenario } from './scenario.js';

const limits = "SELECT current_setting('max_connections') || '/' || current_setting('max_wal_senders')";

export const postgresRestartCrashes = (): Record<string, CrashScenario> => ({
  restart: crashScenario<SampleCluster>(
    {
      title: 'a restart that lowers one limit and raises another',
      activities: ['startRetention', 'releaseRetention', 'preparePrimaryRestart', 'restartPrimary'],
      outcome: 'completed',
    },
    {
      run: (steps) =>
        runRestartScenario({
          ...steps,
          inventory: true,
          pending: ['max_connections = 80', 'max_wal_senders = 12'],
        }),
      async judge(expect, { sample }, { state, journals }) {
        const starts = Object.values(journals).map(
          (lines) => lines.filter((l) => l.action === 'start').length,
        );
        expect('starts of each node', starts, [1, 2, 2]);
        expect('switchovers', state.switchovers, []);
        expect('limits', await queryEachNode(sample, limits), ['80/12', '80/12', '80/12']);
        expect('temporary settings', await queryEachNode(sample, temporarySettings), []);
      },
    },
  ),
});
