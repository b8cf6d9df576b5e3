import { describe, expect, it } from 'vitest';
import { ClusterSpec, known, type MeasuredWork } from '../../../../core/index.js';
import { estimateNotes, estimateUpgrade } from '../../../../core/kinds/major-upgrade/estimate.js';
import { StorageMigrationSpec } from '../../../../core/kinds/major-upgrade/spec.js';

const cluster = (name: string, ...ids: string[]): ClusterSpec =>
  ClusterSpec.parse({
    name,
    system: 'model',
    nodes: ids.map((id) => ({ id, address: `${id}:1`, host: { kind: 'model' } })),
  });
const pair = { source: cluster('a', 'a1'), destination: cluster('b', 'b1', 'b2', 'b3') };

function estimate(work: Partial<MeasuredWork> = {}, from = 'rows') {
  const spec = StorageMigrationSpec.parse({ name: 'm', source: 'a', destination: 'b', copy: { from } });
  const measured = {
    walBytesPerSecond: 100,
    applyBytesPerSecond: 500,
    walLimitBytes: 10_000,
    schemaMs: 4000,
    copyMs: 50_000,
    indexMs: 26_000,
    validationMs: 20_000,
    targetBytes: 2 ** 30,
    ...work,
  };
  const result = estimateUpgrade(measured, pair, spec);
  return {
    ...result,
    byStep: Object.fromEntries(result.steps.map(({ step, ms }) => [step, ms])),
    notes: estimateNotes(known(result), spec),
  };
}

describe('R-PLAN: the estimate of a major upgrade', () => {
  it('retains WAL during a row copy and its validation, and then catches up at the spare rate', () => {
    expect(estimate()).toMatchObject({
      byStep: { export: 4000, bootstrap: 76_000, 'dual-write': 25_000, 'validate/cutover': 20_000 },
      retainedWalBytes: 10_000,
      totalMs: 145_000,
      notes: [expect.stringContaining('about 2 min 25 s'), expect.stringContaining('1.0 GiB')],
    });
  });

  it('retains WAL only while a standby is upgraded, and takes a base backup for each replica', () => {
    expect(estimate({}, 'standby')).toMatchObject({
      byStep: { export: 50_000, bootstrap: 4000, 'dual-write': 1000, replicas: 100_000 },
      retainedWalBytes: 400,
    });
  });

  it.each([
    [{ walLimitBytes: 9999 }, 'exceed its limit'],
    [{ applyBytesPerSecond: 100 }, 'may not keep up'],
    [{ applyBytesPerSecond: 110 }, 'timeouts.gate'],
  ])('warns about %o', (work, text) => {
    expect(estimate(work).notes.slice(2)).toEqual([expect.stringContaining(text)]);
  });

  it('states a total that equals the sum of its rounded parts', () => {
    const { notes } = estimate({ schemaMs: 100, copyMs: 100, indexMs: 100, validationMs: 100 });
    expect(notes[0]).toContain('about 5 s');
  });

  it('gives only a lower bound if replication may not keep up', () => {
    const { byStep, notes } = estimate({ applyBytesPerSecond: 50 });
    expect([byStep['dual-write'], notes[0]]).toEqual([undefined, expect.stringContaining('at least 2 min')]);
  });
});
