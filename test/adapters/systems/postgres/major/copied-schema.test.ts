import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createCompareDefinitions } from '../../../../../adapters/systems/postgres/major/definitions/definitions.js';
import { type CopyingPair, createCopyingPair } from './copying-pair.js';
import { makeTablespace, respelledSchema, richSchema } from './rich-schema.js';

let copying: CopyingPair;
beforeAll(async () => {
  copying = await createCopyingPair();
  for (const side of ['source', 'destination'] as const) await copying.withClient(side, makeTablespace);
  await copying.withClient('source', (client) => client.query(`${richSchema}; ${respelledSchema(17)}`));
  // A preflight check rejects user publications.
  await copying.sql('source', 'DROP PUBLICATION mine');
});
afterAll(() => copying.sample.destroy());

describe('R-MIG-4: a schema copied by pg_dump from 17 to 18 compares as equal', () => {
  it('reports missing constraints and indexes only until the schema is finished', async () => {
    const { pair, ctx, steps, sessions } = copying;
    const compare = createCompareDefinitions(sessions);
    await steps.prepare(pair, ctx);
    const cut = await steps.exportAt(pair, ctx);
    await steps.createSchema(pair, ctx);
    await copying.copyAll(cut);
    const half = await compare(pair, ctx);
    expect(half).toContain('table public.orders, constraint orders_pkey: only on source');
    expect(half).toContain('table public.orders, index orders_note: only on source');
    expect(half.filter((line) => line.includes('column'))).toEqual([]);
    await steps.finishSchema(pair, ctx);
    expect(await compare(pair, ctx)).toEqual([]);
  });
});
