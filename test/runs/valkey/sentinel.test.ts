import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { runOn } from '../../../lab/scenario/run.js';
import { createDeployment } from '../../../lab/valkey/deployment.js';
import { valkeyUpgrade } from '../../../lab/valkey/upgrade.js';
import { runLog } from '../../machines/upgrade.js';
import { editConfigFiles } from '../../support/valkey-config.js';
import { expectRolesSurviveRestart, startWriters } from '../../support/valkey-writer.js';

it('upgrades Valkey with Sentinel and an included user, applies a pending edit, and changes only replicaof', async () => {
  let writers: ReturnType<typeof startWriters>;
  let expectEditApplied: () => Promise<void>;
  const probe = { writers: 2, interval: '50ms' };
  await runOn(
    {
      make: (where) => createDeployment({ ...where, sentinels: 3 }),
      start: (client, cluster) => client.start({ cluster, upgrade: valkeyUpgrade(cluster, { probe }) }),
    },
    {
      async before(sample) {
        expectEditApplied = await editConfigFiles(sample);
        writers = startWriters(sample);
        return sample.cluster;
      },
      async after({ sample }, { state }) {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(state).toMatchObject({ writes: { lost: 0, resurrected: 0 }, borrowed: [], leftUndone: [] });
        for (const { id } of sample.cluster.nodes) expect(await sample.version(id)).toBe('9.1.0');
        const primary = state.switchovers[0]?.to ?? expect.unreachable();
        await expectEditApplied();
        await writers.expectSentinelClientWrites();
        await writers.expectNoneLost(primary);
        await expectRolesSurviveRestart(sample, primary);
      },
    },
  );
});
