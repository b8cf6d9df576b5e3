import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import { runLog } from '../../machines/upgrade.js';

it('R-ROLL-1, R-PROOF-1: etcd is upgraded from 3.5 to 3.6 under load, and its history is linearizable', async () => {
  const { state } = await runEtcdScenario({ inventory: true });
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  expect(state.nodes.map(({ version }) => version)).toEqual(['3.6.16', '3.6.16', '3.6.16']);
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
});
