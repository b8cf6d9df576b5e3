import { Client, Connection } from '@temporalio/client';
import { expect, it } from 'vitest';
import { createRollgateClient } from '../../../client/index.js';
import { outcomeOf } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { inCheckout } from '../../../lab/checkout.js';
import { runOn } from '../../../lab/scenario/run.js';
import { createShelfCluster } from '../../../lab/shelf/cluster.js';
import { runLog } from '../../machines/upgrade.js';
import { temporalAddress } from '../../support/client/temporal.js';

/** Collects the payload encodings and failure messages in a workflow history. */
function readable(value: unknown, found = { encodings: new Set<string>(), messages: new Set<string>() }) {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return found;
  const { metadata, message } = value as { metadata?: { encoding?: Uint8Array } | null; message?: unknown };
  if (metadata?.encoding) found.encodings.add(Buffer.from(metadata.encoding).toString());
  if (typeof message === 'string') found.messages.add(message);
  for (const [name, part] of Object.entries(value)) {
    // Search attributes and patch markers do not pass through the codec, because Temporal reads them.
    if (name !== 'searchAttributes' && name !== 'markerRecordedEventAttributes') readable(part, found);
  }
  return found;
}

it('R-SAFE-1: with a codec, Temporal stores no readable payload or failure message', async () => {
  const upgradeTo = (cluster: string, to: string): RollingUpgradeSpec =>
    RollingUpgradeSpec.parse({ name: 'u', cluster, to, soak: '500ms', probe: { enabled: false } });
  await runOn(
    {
      env: { ROLLGATE_CODEC: inCheckout('test/support/codec.mjs') },
      make: (where) => createShelfCluster(where),
      start: (client, cluster) => client.start({ cluster, upgrade: upgradeTo(cluster.name, '2.0.0') }),
    },
    {
      after: async ({ client, cluster, handle }, { state }) => {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        const failing = await client.start({ cluster, upgrade: upgradeTo(cluster.name, '9.9.9') });
        expect(outcomeOf(await failing.result())).toBe('failed');
        expect(await client.list({ cluster: cluster.name })).toHaveLength(2);

        const connection = await Connection.connect({ address: temporalAddress() });
        try {
          const { workflow } = new Client({ connection });
          const historyOf = (runId: string) => workflow.getHandle(handle.workflowId, runId).fetchHistory();
          const completed = readable(await historyOf(handle.runId));
          expect([...completed.encodings]).toEqual(['binary/encrypted']);
          const failed = readable(await historyOf(failing.runId));
          expect([...failed.encodings]).toEqual(['binary/encrypted']);
          expect([...failed.messages]).toEqual(['Encoded failure']);

          const without = createRollgateClient({ connection });
          const refusal = { code: 'USAGE', remedy: expect.stringContaining('ROLLGATE_CODEC') as string };
          await expect(without.get(cluster.name)).rejects.toMatchObject(refusal);
          await expect(without.list({ cluster: cluster.name })).rejects.toMatchObject(refusal);
        } finally {
          await connection.close();
        }
      },
    },
  );
});
