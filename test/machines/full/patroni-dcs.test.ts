import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { prepareEtcd } from '../../../lab/etcd/binaries.js';
import { grantAccessScript, onMachine } from '../../../lab/machines/machine.js';
import { startClients } from '../../../lab/patroni/clients.js';
import { callPatroniApi, createPatroniCluster } from '../../../lab/patroni/cluster.js';
import { runOn } from '../../../lab/scenario/run.js';
import { sudoers } from '../../../adapters/hosts/installed/access.js';
import { InstalledHostSettings } from '../../../adapters/hosts/installed/settings.js';
import { runLog } from '../upgrade.js';

it("R-ROLL-1: upgrades Patroni's etcd without affecting PostgreSQL clients", async () => {
  const programs = await Promise.all((['3.5.35', '3.6.16'] as const).map((v) => prepareEtcd(v)));
  const path = [...programs.map((p) => p.directory), process.env['PATH']].join(':');
  let account: Awaited<ReturnType<Awaited<ReturnType<typeof startClients>>['finish']>> | undefined;
  await runOn(
    {
      env: { PATH: path },
      make: async (where) => {
        const sample = await createPatroniCluster(where);
        const { store } = sample;
        await Promise.all(
          store.nodes.map(({ host }, i) =>
            onMachine(
              i + 1,
              grantAccessScript(sudoers('rollgate', InstalledHostSettings.parse(host), store.artifacts)),
            ),
          ),
        );
        return { ...sample, cluster: store };
      },
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            name: 'u',
            cluster: cluster.name,
            to: '3.6.16',
            soak: '500ms',
            onFailure: 'rollback',
            switch: { approval: false },
          }),
        }),
    },
    {
      during: async ({ until }) => {
        const clients = await startClients({ writers: 4, readers: 4 });
        try {
          await until('it is over', ({ status }) => status.kind === 'ended');
          account = await clients.finish();
        } finally {
          await clients.leave();
        }
      },
      after: async (_context, { state }) => {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(await callPatroniApi('n1', 'history')).toEqual([]);
      },
    },
  );
  expect(account).toMatchObject({ lost: 0, errors: {} });
});
