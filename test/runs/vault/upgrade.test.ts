import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runOn } from '../../../lab/scenario/run.js';
import { expectEnd, expectOneLeaderChange, vaultUpgrade } from '../../support/vault.js';

it('upgrades and unseals Vault with the documented policy, one leader change and no lost write', async () => {
  await runOn(vaultUpgrade(), {
    async before(sample) {
      await sample.call('vault-0', 'secret/data/rollgate/application', { data: { password: 'kept' } });
      return sample.cluster;
    },
    async after({ sample }, { state }) {
      await expectEnd(sample, state);
      await expectOneLeaderChange(sample, state);
      expect(state.plan?.pointOfNoReturn).toMatch(/^switchover\//);
      // The active node never stepped down, and did not start again on the old version.
      const log = await readFile(join(sample.directory, 'vault-0/log/node.log'), 'utf8');
      expect(log.match(/stepping down from active|(?<=Version: Vault v)[\d.]+/g)).toEqual([
        '1.21.4',
        '2.0.1',
      ]);
      expect(state.backups).toHaveLength(1);
      expect(await sample.call('vault-0', 'secret/metadata/rollgate?list=true')).toMatchObject({
        data: { keys: ['application'] },
      });
    },
  });
});
