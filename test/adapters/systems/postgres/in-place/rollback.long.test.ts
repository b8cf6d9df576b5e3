import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { RollgateError } from '../../../../../core/index.js';
import { until } from '../fixture.js';
import { conversionFixture, hostDown } from './conversion-fixture.js';

const linked = { mode: 'link', replicas: ['pg-2'], spare: 'pg-3' } as const;
const refused = { code: 'SYSTEM_REFUSED' };
const restored = (primary: string) => ({ kind: 'restored', primary });

test('the primary returns after any failure before the new version has started', async () => {
  const f = await conversionFixture(linked);
  const { real, facet, job, ctx } = f;
  const rollBack = async (through = facet) => {
    expect(await through.rollBack(job, ctx)).toEqual(restored('pg-1'));
    await f.write('pg-1');
    await expect(f.run('convert')).rejects.toMatchObject(refused);
    await expect(f.run('open')).rejects.toMatchObject(refused);
    await f.run('discard');
    await f.expectServing(14);
    expect(f.leftovers()).toEqual([]);
  };
  await real.sql('pg-1', 'CREATE UNLOGGED TABLE public.u AS SELECT 1');

  // The conversion has not begun.
  const before = await real.status('pg-1');
  await f.run('prepare');
  await expect(facet.convert(job, ctx, AbortSignal.abort())).rejects.toMatchObject({ name: 'AbortError' });
  await rollBack(f.without('pg-1'));
  expect(await real.status('pg-1')).toEqual(before);

  // The spare does not reach the shutdown checkpoint.
  await f.run('prepare');
  await real.sql('pg-3', 'SELECT pg_wal_replay_pause()');
  await expect(f.run('convert')).rejects.toMatchObject({ code: 'CANDIDATE_BEHIND' });
  await real.stop('pg-3');
  await expect(f.run('convert')).rejects.toMatchObject(refused);
  await rollBack(f.without('pg-3'));

  // The files are linked and in place, but the service does not start.
  await f.run('prepare');
  const failure = new RollgateError('HOST_START_FAILED', 'the unit is masked', 'Unmask it.');
  const unstartable = f.intercepted((_, call, proceed) =>
    call === 'start' ? Promise.reject(failure) : proceed(),
  );
  await expect(unstartable.convert(job, ctx)).rejects.toBe(failure);
  await rollBack();
  expect(await f.value('pg-1', 'TABLE public.u')).toBe(1);
}, 300_000);

test('a single node rolls back from unarchived WAL, a failed or running pg_upgrade, and a started copy', async () => {
  const f = await conversionFixture({ mode: 'copy', replicas: [] }, { nodes: 1, synchronous: null });
  const { real, facet, job, ctx } = f;
  const rollBack = async () => {
    expect(await facet.rollBack(job, ctx)).toEqual(restored('pg-1'));
    await f.expectServing(14);
    await f.run('discard', 'discard');
    expect(f.leftovers()).toEqual([]);
  };
  await f.configure('pg-1', { archive_mode: 'on', archive_command: 'test ! -e ../full' });
  await f.run('prepare');
  await f.shell('pg-1', 'touch full');
  await expect(f.run('convert')).rejects.toMatchObject(refused);
  await f.shell('pg-1', 'rm full');
  await rollBack();

  await f.run('prepare');
  await real.sql('pg-1', 'CREATE TABLE public.unsupported (p regproc)');
  await expect(f.run('convert')).rejects.toThrow('public.unsupported.p');
  await rollBack();
  await real.sql('pg-1', 'DROP TABLE public.unsupported');

  // A superseded worker is still converting.
  await f.run('prepare');
  const superseded = expect(facet.convert(job, { ...ctx, token: 1 })).rejects.toMatchObject({
    code: 'EFFECT_OVERTAKEN',
  });
  await until('pg_upgrade runs a server', () =>
    Promise.resolve(existsSync(`${f.dataOf('pg-1')}.rollgate-new-18.rollgate-build/postmaster.pid`)),
  );
  await facet.rollBack(job, { ...ctx, token: 2 });
  await superseded;
  await rollBack();

  await f.run('prepare', 'convert');
  await rollBack();
}, 300_000);

test('the spare takes over once the new version has run on linked files, despite worker crashes', async () => {
  const f = await conversionFixture(linked);
  const { real, job, ctx } = f;
  const rule = await f.value('pg-3', 'SHOW synchronous_standby_names');
  await f.run('prepare');
  await f.write('pg-1');
  await f.run('convert');
  expect(await f.withCrashes((facet) => facet.rollBack(job, ctx))).toEqual(restored('pg-3'));
  await f.expectServing(14, 'pg-3', ['pg-3']);
  for (const id of ['pg-1', 'pg-2']) expect(existsSync(`${f.dataOf(id)}/PG_VERSION`)).toBe(false);

  await f.withCrashes((facet) => facet.discard(job, ctx));
  await f.expectServing(14, 'pg-3');
  await real.streaming('pg-3', ['pg-1', 'pg-2']);
  expect(await f.value('pg-3', 'SHOW synchronous_standby_names')).toBe(rule);
  expect(f.leftovers()).toEqual(['pg-1/data.rollgate-TIME', 'pg-2/data.rollgate-TIME']);
}, 400_000);

test('the spare takes over from a lost host, whose intact data never accepts writes again', async () => {
  const f = await conversionFixture(linked);
  const { facet, job, ctx } = f;
  await f.run('prepare');
  const failing = f.intercepted((_, call, proceed) =>
    call === 'start' ? Promise.reject(hostDown()) : proceed(),
  );
  await expect(failing.convert(job, ctx)).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  expect(await f.without('pg-1').rollBack(job, { ...ctx, spentMs: 60_000 })).toEqual(restored('pg-3'));
  await f.expectServing(14, 'pg-3', ['pg-2', 'pg-3']);

  await expect(f.run('convert')).rejects.toMatchObject(refused);
  expect(await facet.rollBack(job, ctx)).toEqual(restored('pg-3'));
  await f.run('discard');
  await f.expectServing(14, 'pg-3');
  expect(f.leftovers()).toEqual(['pg-1/data.rollgate-TIME']);
}, 240_000);

test('the upgrade continues if the spare is lost, and the spare cannot take over afterward', async () => {
  const f = await conversionFixture(linked);
  const { job, ctx } = f;
  await f.run('prepare', 'convert');
  expect(await f.without('pg-3').rollBack(job, { ...ctx, spentMs: 60_000 })).toEqual({ kind: 'opened' });
  await f.without('pg-3').open(job, ctx);
  await expect(f.without('pg-1').rollBack(job, { ...ctx, spentMs: 60_000 })).rejects.toMatchObject({
    code: 'HOST_UNKNOWN',
  });
  expect((await f.real.status('pg-3')).kind).toBe('stopped');
  await f.expectServing(18, 'pg-1', ['pg-1', 'pg-2']);
}, 240_000);

test('the writes to a manually promoted replica survive the return of an undecided primary', async () => {
  const f = await conversionFixture({ mode: 'copy', replicas: ['pg-2'] }, { nodes: 2, synchronous: null });
  const { real, facet, job, ctx } = f;
  await f.run('prepare', 'convert');
  await expect(f.without('pg-1').rollBack(job, ctx)).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  await real.stop('pg-1');
  await real.sql('pg-2', 'SELECT pg_promote()');
  await f.write('pg-2');
  expect(await f.without('pg-1').rollBack(job, ctx)).toEqual({ kind: 'opened' });
  await f.without('pg-1').open(job, ctx);

  expect(await facet.inspect(job, ctx)).toMatchObject({ unfinished: 'opened' });
  await expect(f.run('discard')).rejects.toMatchObject(refused);
  await f.run('open');
  expect((await real.status('pg-1')).kind).toBe('stopped');
  await f.expectServing(18, 'pg-2', ['pg-2']);
}, 240_000);
