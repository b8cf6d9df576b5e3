import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { checkMigration, checkStorageChange } from '../../../../client/shorthands.js';
import {
  checkPipeline,
  checkTrain,
  jsonSchema,
  parseSpecs,
  SpecError,
  type SpecProblem,
} from '../../../../adapters/spec/index.js';
import { clusterText } from '../../../support/client/train-files.js';

const document = (kind: string, spec: string, name = 'x'): string =>
  `apiVersion: rollgate/v1\nkind: ${kind}\nmetadata: { name: ${name} }\nspec: { ${spec} }\n`;
const major = (more = '', kind = 'MajorUpgrade'): string =>
  document(kind, `source: a, destination: b, ${more}`);
const storage = (more: string): string =>
  document('StorageChange', `cluster: a, to: { checksums: true }, ${more}`);
const train = (wave: string, more = ''): string =>
  document('ReleaseTrain', `to: '17.10', waves: [{ clusters: [a] }, { clusters: others, ${wave} }], ${more}`);

const read = (...texts: string[]) =>
  parseSpecs([...texts, clusterText('a'), clusterText('b')].map((text) => ({ file: 'f.yaml', text })));

function problemsIn(...texts: string[]): readonly SpecProblem[] {
  try {
    read(...texts);
    return [];
  } catch (error) {
    if (error instanceof SpecError) return error.problems;
    throw error;
  }
}

const editorSchema = z.fromJSONSchema(jsonSchema());

describe.each([
  { current: 'maxConcurrent', former: 'atOnce', value: 3, parent: 'spec.waves[1]', write: train },
  { current: 'approveFinalize', former: 'acceptance', value: false, parent: 'spec', write: storage },
  {
    current: 'approveFinalize',
    former: 'acceptance',
    value: false,
    parent: 'spec.observe',
    write: (keys: string) => major(`observe: { ${keys} }`),
  },
  {
    current: 'switchover',
    former: 'handover',
    value: '7s',
    parent: 'spec.upgrade.timeouts',
    write: (keys: string) => train('', `upgrade: { timeouts: { ${keys} } }`),
  },
])('R-KEEP-1: $current in $parent', ({ current, former, value, parent, write }) => {
  it('has the same effect as the former key', () => {
    const specs = read(write(`${current}: ${value}`));
    expect(specs).toEqual(read(write(`${former}: ${value}`)));
    expect(specs).not.toEqual(read(write('')));
  });

  it.each([current, former])('reports an invalid value of %s under that name', (key) => {
    const text = write(`${key}: wrong`);
    const column = text.indexOf('wrong') - text.indexOf('spec:') + 1;
    expect(problemsIn(text)).toMatchObject([{ path: `${parent}.${key}`, line: 4, column }]);
  });

  it('rejects both spellings together', () => {
    const problems = problemsIn(write(`${current}: ${value}, ${former}: ${value}`));
    expect(problems).toMatchObject([{ code: 'SPEC_INVALID', path: `${parent}.${former}` }]);
    expect(problems[0]?.message).toContain(current);
  });

  it.each([`${current}x`, `${former}x`, 'unrelated'])('suggests only the current name for %s', (key) => {
    const [problem] = problemsIn(write(`${key}: ${value}`));
    expect(problem?.remedy).toContain(current);
    expect(problem?.remedy).not.toContain(former);
  });

  it('is in the JSON Schema, where the former key is deprecated', () => {
    for (const key of [current, former])
      expect(editorSchema.safeParse(parse(write(`${key}: ${value}`))).error).toBeUndefined();
    const deprecated = (key: string) => new RegExp(`"${key}":\\{[^}]*"deprecated":true`);
    const schema = JSON.stringify(jsonSchema());
    expect(schema).toMatch(deprecated(former));
    expect(schema).not.toMatch(deprecated(current));
  });
});

describe('R-KEEP-1: MajorUpgrade', () => {
  const former = major('', 'StorageMigration');

  it('is the same kind as StorageMigration', () => {
    expect(read(major())).toEqual(read(former));
    expect(problemsIn(major(), former)).toMatchObject([{ path: 'metadata.name' }]);
    expect(editorSchema.safeParse(parse(former)).error).toBeUndefined();
    expect(jsonSchema('StorageMigration').properties?.['kind']).toMatchObject({
      anyOf: [{ const: 'MajorUpgrade' }, { const: 'StorageMigration', deprecated: true }],
    });
  });

  it('can be a pipeline stage', () => {
    const specs = read(major(), document('Pipeline', 'cluster: a, stages: [x]'));
    expect(checkPipeline(specs).stages).toEqual([checkMigration(specs)]);
  });

  it.each(['MajorUpgrad', 'StorageMigraton'])('is suggested for %s', (kind) => {
    const [problem] = problemsIn(major('', kind));
    expect(problem?.remedy).toContain('MajorUpgrade');
    expect(problem?.message).not.toContain('StorageMigration');
  });
});

describe('R-KEEP-1: the scope of aliases', () => {
  it('keeps the stored keys in parsed specs', () => {
    expect(checkTrain(read(train('maxConcurrent: 3'))).train.waves[1]?.atOnce).toBe(3);
    expect(checkStorageChange(read(storage('approveFinalize: false'))).storageChange.acceptance).toBe(false);
  });

  it('resolves steps through YAML anchors without changing other uses of the anchor', () => {
    const spec =
      'source: a, destination: b, accept: &steps [*step, replace/finalize], approvals: { before: *steps }';
    expect(checkMigration(read(document('MajorUpgrade', spec, '&step finalize'))).migration).toMatchObject({
      name: 'finalize',
      accept: ['finalize', 'replace/finalize'],
      approvals: { before: ['accept', 'replace/finalize'] },
    });
  });

  it('does not apply to other kinds', () => {
    const [problem] = problemsIn(
      document('RollingUpgrade', "cluster: a, to: '17.10', approveFinalize: true"),
    );
    expect(problem?.message).toContain('"approveFinalize"');
  });

  it.each(['approveFinalize', 'acceptance'])('points a misplaced %s to the current key', (key) => {
    expect(problemsIn(major(`${key}: true`))[0]?.remedy).toContain('spec.observe.approveFinalize');
  });

  it.each(['maxConcurrent', 'atOnce'])('applies to %s in a merge key', (key) => {
    expect(checkTrain(read(train(`<<: { ${key}: 2 }`))).train.waves[1]?.atOnce).toBe(2);
  });
});
