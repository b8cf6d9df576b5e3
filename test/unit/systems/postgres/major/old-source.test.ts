import { expect, it } from 'vitest';
import { ClusterSpec } from '../../../../../core/index.js';
import type { Inspected } from '../../../../../adapters/systems/postgres/major/obstacles/check.js';
import { oldSourceChecks } from '../../../../../adapters/systems/postgres/major/obstacles/old-source.js';

/** Creates a fake server that returns no rows for any query. */
const server = (versionNumber: number, tls?: object): Inspected => ({
  side: 'source',
  node: 'n',
  version: '',
  versionNumber,
  superuser: true,
  cluster: ClusterSpec.parse({
    name: 'c',
    system: 'postgres',
    settings: { user: 'u', tls },
    nodes: [{ id: 'n', address: 'n:1', host: { kind: 'model' } }],
  }),
  client: { query: () => Promise.resolve({ rows: [] }) } as unknown as Inspected['client'],
});

it.each([
  [150_018, {}, ['PG_TLS_AUTHORITY']],
  [150_018, { ca: '/ca.crt' }, []],
  [150_018, { rejectUnauthorized: false }, []],
  [150_018, undefined, []],
  [160_014, {}, []],
])('R-MIG-4: source version %i with target TLS settings %j reports %j', async (version, tls, codes) => {
  const found = await Promise.all(oldSourceChecks(server(version), server(180_004, tls)).map((q) => q.run()));
  expect(found.flat().map((o) => o.code)).toEqual(codes);
});
