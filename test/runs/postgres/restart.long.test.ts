import { expect, it } from 'vitest';
import { currentFailure, outcomeOf, type RunState } from '../../../core/index.js';
import { until as waitUntil } from '../../../lab/postgres/sample-cluster.js';
import {
  queryEachNode,
  queryNode,
  runRestartScenario,
  temporarySettings,
} from '../../../lab/scenario/restart.js';
import { runLog } from '../../machines/upgrade.js';

const stepsOf = ({ steps }: RunState): string[] => steps.map(({ id }) => id).filter((id) => id.includes('/'));

function expectCompleted(state: RunState): void {
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  expect(state).toMatchObject({ writes: { lost: 0 }, borrowed: [] });
}

it('raises max_connections and enables archiving on the replicas first', async () => {
  const { state } = await runRestartScenario({
    pending: ['max_connections = 120', 'archive_mode = on', "archive_command = 'true'"],
    after: async ({ sample }, result) => {
      expectCompleted(result.state);
      expect(await queryEachNode(sample, 'SHOW max_connections')).toEqual(['120', '120', '120']);
      expect(await queryEachNode(sample, temporarySettings)).toEqual([]);
    },
  });
  expect(stepsOf(state).slice(0, 2)).toEqual(['restart/pg-2', 'restart/pg-3']);
  expect(state.switchovers).toMatchObject([{ from: 'pg-1', result: 'done' }]);
});

it('lowers max_connections on the primary first, although the worker dies after stopping it', async () => {
  const { state, fired } = await runRestartScenario({
    pending: ['max_connections = 80'],
    faults: [{ activity: 'restartPrimary', nth: 1, at: 'during', step: 'resume' }],
    after: async ({ sample }, result) => {
      expectCompleted(result.state);
      expect(await queryEachNode(sample, 'SHOW max_connections')).toEqual(['80', '80', '80']);
      expect(await queryEachNode(sample, 'SELECT pg_is_in_recovery()')).toEqual([false, true, true]);
    },
  });
  expect(fired).toHaveLength(1);
  expect(stepsOf(state)).toEqual(['restart-first/pg-1', 'restart/pg-2', 'restart/pg-3']);
});

/** The trial start of the plan creates no sockets, so it cannot find this error. */
const fatalSetting = "unix_socket_directories = '/nonexistent'";

it('stops at the first replica if a setting prevents a start, even while a limit is lowered', async () => {
  const { journals } = await runRestartScenario({
    pending: ['max_connections = 80', fatalSetting],
    maintenance: { onFailure: 'wait', timeouts: { start: '3s' } },
    during: async ({ until, handle }) => {
      const state = await until('the run is blocked', (s) => s.status.kind === 'blocked');
      expect(currentFailure(state)).toMatchObject({ code: 'HOST_START_FAILED', step: 'restart-first/pg-2' });
      await handle.abort({ by: 'the test' });
    },
    after: async ({ sample }) => expect(await queryNode(sample, 'pg-1', temporarySettings)).toEqual([]),
  });
  for (const node of ['pg-1', 'pg-3']) expect(journals[node]?.filter((l) => l.action === 'stop')).toEqual([]);
});

it('promotes a replica without loss if only the primary cannot start again', async () => {
  const { state } = await runRestartScenario({
    pending: ['max_connections = 80'],
    maintenance: { onFailure: 'wait', timeouts: { start: '15s' } },
    before: async (sample) => {
      await queryNode(sample, 'pg-1', `ALTER SYSTEM SET ${fatalSetting}`);
      return sample.cluster;
    },
    during: async ({ until, handle, sample }) => {
      const blocked = await until('the run is blocked', (s) => s.status.kind === 'blocked');
      expect(currentFailure(blocked)?.step, runLog(blocked)).toBe('restart-first/pg-1');
      await waitUntil(
        'pg-2 is the primary',
        async () => (await queryNode(sample, 'pg-2', 'SELECT pg_is_in_recovery()'))[0] === false,
      );
      await handle.abort({ by: 'the test' });
    },
  });
  expect(state.writes).toMatchObject({ lost: 0 });
});
