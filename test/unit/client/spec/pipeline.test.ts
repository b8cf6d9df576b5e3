import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { checkPipeline, parseSpecs, SpecError, type SpecProblem } from '../../../../adapters/spec/index.js';
import { documentOf } from '../../../../core/run/documents.js';

const example = (name: string, of: 'postgres' | 'etcd'): string =>
  readFileSync(new URL(`../../../../docs/examples/${of}/${name}.yaml`, import.meta.url), 'utf8');

const source = (text: string, i: number) => ({ file: `file-${i + 1}.yaml`, text });
const orders = ['cluster', 'destination', 'upgrade', 'migration'].map((name) => example(name, 'postgres'));
const pipeline = example('pipeline', 'postgres');
const stages = (list: string): string => {
  const changed = pipeline.replace('[orders-17.10, orders-to-18]', list);
  expect(changed).not.toBe(pipeline);
  return changed;
};
const upgradeOf = (cluster: string, name: string): string => `apiVersion: rollgate/v1
kind: RollingUpgrade
metadata: { name: ${name} }
spec: { cluster: ${cluster}, to: '18.5' }
`;

function problemsOf(...texts: string[]): readonly SpecProblem[] {
  try {
    parseSpecs(texts.map(source));
  } catch (error) {
    if (error instanceof SpecError) return error.problems;
    throw error;
  }
  return [];
}

describe('R-SPEC-1: the stages of a Pipeline', () => {
  test("resolves the examples' stages in order, with their clusters", () => {
    const found = checkPipeline(parseSpecs([...orders, pipeline].map(source)));
    expect(found.cluster.name).toBe('orders');
    expect(found.pipeline.onFailure).toBe('rollback');
    expect(found.stages.map((s) => [documentOf(s).name, s.cluster.name])).toEqual([
      ['orders-17.10', 'orders'],
      ['orders-to-18', 'orders'],
    ]);
    expect(found.stages[1]).toMatchObject({ destination: { name: 'orders-18' } });
    const registry = checkPipeline(
      parseSpecs(['cluster', 'pipeline'].map((name) => example(name, 'etcd')).map(source)),
    );
    expect(registry.stages).toMatchObject([{ upgrade: { to: '3.6.16' } }, { upgrade: { to: '3.7.3' } }]);
  });

  test('applies stages after a major upgrade to its target cluster', () => {
    const after = upgradeOf('orders-18', 'orders-18.5');
    const specs = parseSpecs(
      [...orders, after, stages('[orders-17.10, orders-to-18, orders-18.5]')].map(source),
    );
    expect(checkPipeline(specs).stages.map((s) => s.cluster.name)).toEqual(['orders', 'orders', 'orders-18']);
  });

  test('rejects an upgrade of the source cluster after a major upgrade', () => {
    expect(problemsOf(...orders, stages('[orders-to-18, orders-17.10]'))).toMatchObject([
      {
        path: 'spec.stages[1]',
        message: expect.stringMatching(/RollingUpgrade "orders-17\.10".* orders,.* orders-18$/) as string,
        remedy: expect.stringContaining('orders-18') as string,
      },
    ]);
  });

  test('rejects a major upgrade whose source is no longer the active cluster', () => {
    expect(problemsOf(...orders, stages('[orders-to-18, orders-to-18]'))).toMatchObject([
      {
        path: 'spec.stages[1]',
        message: expect.stringMatching(/MajorUpgrade "orders-to-18".* orders,.* orders-18$/) as string,
      },
    ]);
  });

  test('rejects unknown and ambiguous stage names', () => {
    expect(problemsOf(...orders, stages('[orders-17.1, orders-to-18]'))).toMatchObject([
      {
        message: expect.stringMatching(/"orders-17\.1".*orders-17\.10, orders-to-18/) as string,
        remedy: expect.stringContaining('"orders-17.10"?') as string,
      },
    ]);
    const twin = upgradeOf('orders', 'orders-to-18');
    expect(problemsOf(...orders, twin, pipeline)).toMatchObject([
      { message: expect.stringMatching(/"orders-to-18".*RollingUpgrade.*MajorUpgrade/) as string },
    ]);
  });

  test('rejects a by-membership stage', () => {
    const [cluster = '', destination = '', upgrade = '', migration = ''] = orders;
    const changed = upgrade.replace("to: '17.10'", "to: '17.10'\n  strategy: by-membership");
    expect(problemsOf(cluster, destination, changed, migration, pipeline)).toMatchObject([
      { message: expect.stringContaining('in-place') as string },
    ]);
  });
});
