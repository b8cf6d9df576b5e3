import { it } from 'vitest';
import { runOn } from '../../../lab/scenario/run.js';
import { createValkeyCluster } from '../../../lab/valkey/cluster.js';
import { valkeyUpgrade } from '../../../lab/valkey/upgrade.js';
import { expectRolled } from '../../support/valkey.js';

it('R-OWN-1, R-PROOF-2: upgrades two Valkey Cluster shards to 9.1, with separate write ledgers', async () => {
  await runOn(
    {
      make: (where) => createValkeyCluster({ ...where, shards: 2, nodesEach: 2 }),
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: valkeyUpgrade(cluster, {
            probe: { writers: 4 },
            accept: ['asynchronous-replication', 'sole-replica-down'],
          }),
        }),
    },
    {
      after: (context, { state }) => expectRolled(context, state, '9.1.0'),
    },
  );
});
