import { expect, test } from 'vitest';
import type { ClusterSpec } from '../../../../core/index.js';
import { discoverFromSeed } from '../../../../adapters/systems/postgres/discover/cluster.js';
import type { Sessions } from '../../../../adapters/systems/postgres/server/sessions.js';

test.each([
  ['2001:db8::1', '[2001:db8::1]:5433'],
  ['::1', '[2001:db8::2]:5433'],
  ['db-1.example', 'db-1.example:5433'],
])('R-SPEC-2: discover looks for the upstream %s at %s', async (senderHost, expected) => {
  const queried: string[] = [];
  const withClient = ({ nodes }: ClusterSpec): Promise<never> => {
    queried.push(...nodes.map((node) => node.address));
    return Promise.reject(new Error('permission denied'));
  };
  const seed = {
    address: '[2001:db8::2]:5432',
    settings: {},
    info: { inRecovery: true, senderHost, senderPort: 5433 },
  } as Parameters<typeof discoverFromSeed>[1];
  await expect(discoverFromSeed({ withClient } as unknown as Sessions, seed)).rejects.toMatchObject({
    code: 'SYSTEM_REFUSED',
  });
  expect(queried).toEqual([expected]);
});
