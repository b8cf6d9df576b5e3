import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { awaitedApproval, currentFailure } from '../../../core/index.js';
import { dataOf } from '../../../lab/postgres/storage.js';
import { runChange } from '../../../lab/scenario/crash/postgres-storage.js';
import { loseProbeWrite } from '../../support/postgres/kept-data.js';

it('a storage change keeps the old storage if an acknowledged write is missing', async () => {
  await runChange(['pg-3'], {
    async during({ sample, handle, until }) {
      const { plan } = await until('finalization needs approval', (s) => awaitedApproval(s) !== undefined);
      await loseProbeWrite(sample, 'pg-1');
      await handle.approve({ by: 'the test', planHash: plan?.hash });
      const state = await until('the run is blocked', (s) => s.status.kind === 'blocked');
      expect(currentFailure(state)?.code).toBe('WRITES_LOST');
      await handle.abort({ by: 'the test' });
      expect((await handle.result()).writes?.lost).toBeGreaterThan(0);
      expect(existsSync(`${dataOf(sample, 'pg-3')}.rollgate-other/base`)).toBe(true);
    },
  });
}, 900_000);
