import { expect, it } from 'vitest';
import { onMachine } from '../../lab/machines/machine.js';
import { callPatroniApi } from '../../lab/patroni/cluster.js';
import { approve, expectAccepted, upgradeUnderPatroni } from './major.js';
import { expectNoClientErrors } from './routers.js';
import { runLog } from './upgrade.js';

it('R-MIG-1, R-ROUTE-2: upgrades 14 to 18 under Patroni onto empty hosts without client errors', async () => {
  await upgradeUnderPatroni((clients) => ({
    during: (context) => approve(context, 'cutover', 'accept'),
    after: async ({ sample }, { state }) => {
      await expectAccepted(sample.destination, state);
      await expectNoClientErrors(clients(), runLog(state));
      expect(await callPatroniApi('n5', 'cluster')).toMatchObject({
        members: [
          { name: 'n5', role: 'leader' },
          { name: 'n6', role: 'replica' },
        ],
      });
      expect(runLog(state)).toContain('not enabled at boot on n5, n6');
      for (const node of ['n1', 'n5'])
        expect(await callPatroniApi(node, 'config')).not.toHaveProperty('ignore_slots');
      for (const machine of [5, 6])
        expect(await onMachine(machine, 'ls /var/lib/postgresql/18')).not.toContain('rollgate-major');
    },
  }));
});
