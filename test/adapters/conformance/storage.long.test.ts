import { afterAll, beforeAll, expect, test } from 'vitest';
import { createShelfCluster, type ShelfCluster } from '../../../lab/shelf/cluster.js';
import type { Finding } from '../../../worker/conformance/check.js';
import { storage } from '../../../worker/conformance/storage.js';
import { createHarness } from '../../../worker/conformance/harness.js';
import { createAdapters } from '../../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { adapterWith } from '../../support/adapter-with.js';

let sample: ShelfCluster;
beforeAll(async () => {
  sample = await createShelfCluster();
});
afterAll(() => sample.destroy());

/** Runs only the storage check, then verifies that every node is back on its original storage engine. */
async function check(cases: string): Promise<Finding> {
  const cluster = await adapterWith(sample, `set -o pipefail\ncase $verb in\n${cases}\nesac`);
  const { host, system } = createAdapters({ secrets: createSecretResolver() });
  const timeouts = { requestMs: 10_000, recoveryMs: 60_000, pollMs: 100 };
  const trial = createHarness(
    { cluster, host, system: system('program'), timeouts, announce: () => undefined },
    { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' },
  );
  const found = await storage.run(trial);
  expect(await trial.undoAll()).toEqual([]);
  await trial.waitHealthy();
  for (const { id } of cluster.nodes) expect(await sample.storages(id)).toEqual(['bolt']);
  return found;
}

test('R-MIG-6, R-OWN-2: passes an adapter that cuts over a running node', async () => {
  expect(await check(`describe) honest "$@" | sed 's/"stopped"/"running"/'; exit ;;`)).toMatchObject({
    kind: 'holds',
  });
});

test.each([
  [
    'whose digest is constant',
    `digest) honest "$@" | sed 's/"digest":"[^"]*"/"digest":"same"/'; exit ;;`,
    'same did not change',
  ],
  [
    'that reads both digests from one storage',
    'digest) export ROLLGATE_ENGINE=bolt ;;',
    'a write made after the export',
  ],
  [
    'whose feed has no effect',
    `feed) touch "$0.fed"; echo '{}'; exit ;;
     storages) if [ -e "$0.fed" ]; then honest "$@" | sed s/made/fed/; exit; fi ;;`,
    '"feed" started dual writes: inconclusive',
  ],
  ['whose wire format changes', `wire) echo "{\\"wire\\":\\"$$\\"}"; exit ;;`, '"wire" response'],
  ['that lacks a step', `describe) honest "$@" | sed 's/"feed", //'; exit ;;`, 'implement "feed"'],
])('R-MIG-6, R-OWN-2: fails an adapter %s', async (_, cases, words) => {
  expect(await check(cases)).toMatchObject({ kind: 'fails', seen: expect.stringContaining(words) as string });
});
