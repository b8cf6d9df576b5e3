import { expect, test } from 'vitest';
import { conversionFixture } from './conversion-fixture.js';

test('a missing plugin or a write after the drain stops the conversion, and a promoted spare gets the slots', async () => {
  const f = await conversionFixture({ mode: 'link', replicas: ['pg-2'], spare: 'pg-3' }, { logical: true });
  const { real, facet, job, ctx } = f;
  const consume = (id: string) =>
    f.value(
      id,
      "SELECT count(*)::int FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data ~ 'INSERT'",
    );
  await f.run('prepare');

  // The new version cannot load a library that was built for the old one.
  const library = await f.value('pg-1', "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
  await f.shell('pg-1', `cp ${String(library)}/test_decoding.so .`);
  await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('old', '../test_decoding')");
  await expect(facet.awaitConsumers?.(job, ctx)).rejects.toThrow('test_decoding');
  await real.sql('pg-1', "SELECT pg_drop_replication_slot('old')");

  await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')");
  const racing = f.intercepted(async (id, call, proceed) => {
    if (id === 'pg-1' && call === 'stop') {
      await real.sql(id, 'BEGIN; SAVEPOINT s; CREATE TABLE public.late AS SELECT 1; COMMIT');
      await real.sql(id, "SELECT pg_create_logical_replication_slot('late', 'test_decoding')");
    }
    return proceed();
  });
  await expect(racing.convert(job, ctx)).rejects.toThrow(/slot late.*transaction \d+/s);
  expect(await facet.rollBack(job, ctx)).toMatchObject({ primary: 'pg-1' });
  expect(await consume('pg-1')).toBe(1);

  await f.run('discard', 'prepare', 'convert');
  expect(await facet.rollBack(job, ctx)).toMatchObject({ primary: 'pg-3' });
  await f.write('pg-3');
  expect(await consume('pg-3')).toBe(1);
}, 300_000);
