import { describe, expect, it } from 'vitest';
import { jsonSchema, loadSpecs, parseSpecs } from '../../adapters/spec/index.js';
import { adapterSchema, type JsonSchema } from '../../adapters/spec/json-schema.js';
import type { Kind } from '../../core/schemas.js';
import { ofRelease, readJson, type Release, releases } from './release.js';

type Parsed = Readonly<
  Record<string, { readonly files: readonly string[]; readonly specs: Readonly<Record<string, object>> }>
>;

/** What a release has parsed; by now the values have other names. */
const parsedBy = (release: Release): Parsed =>
  JSON.parse(
    JSON.stringify(readJson(ofRelease(release, 'parsed.json'))).replaceAll('"handover"', '"switchover"'),
  ) as Parsed;

/** Every key, by its path, with the values that it may have where they are listed. */
function keysOf(root: JsonSchema): ReadonlyMap<string, ReadonlySet<unknown>> {
  const found = new Map<string, Set<unknown>>();
  const visit = (schema: unknown, path: string): void => {
    if (typeof schema !== 'object' || schema === null) return;
    const { $ref, properties = {}, items, additionalProperties, ...rest } = schema as JsonSchema;
    if ($ref !== undefined) throw new Error(`${path} is a reference, which is not followed`);
    const values = found.get(path) ?? new Set();
    for (const value of [...(rest.enum ?? []), ...('const' in rest ? [rest.const] : [])]) values.add(value);
    found.set(path, values);
    for (const [key, child] of Object.entries(properties)) visit(child, `${path}.${key}`);
    visit(items, `${path}[]`);
    visit(additionalProperties, `${path}.*`);
    for (const option of [...(rest.anyOf ?? []), ...(rest.oneOf ?? [])]) visit(option, path);
  };
  visit(root, '');
  return found;
}

describe.each(releases)('R-KEEP-1: files that were written for %s', (release) => {
  it.each(Object.entries(parsedBy(release)))('%s says what it said then', async (_, { files, specs }) => {
    const today = await loadSpecs(files.map((file) => ofRelease(release, 'examples', file)));
    for (const [of, documents] of Object.entries(specs)) {
      const found: unknown = today[of as keyof typeof today];
      expect(found).toBeInstanceOf(Map);
      expect(Object.fromEntries(found as Map<string, unknown>)).toMatchObject(documents);
    }
  });

  it('every key and value that its schema had is in the one of today', () => {
    const schemas = readJson(ofRelease(release, 'schema.json.gz')) as Record<string, JsonSchema>;
    for (const [kind, schema] of Object.entries(schemas)) {
      const today = keysOf(kind === 'adapter' ? adapterSchema() : jsonSchema(kind as Kind));
      const gone = [...keysOf(schema)].flatMap(([path, values]) => {
        const now = today.get(path);
        if (!now) return [path];
        // Where every value is taken there is no list any more.
        return now.size === 0
          ? []
          : [...values].filter((v) => !now.has(v)).map((v) => `${path}: ${String(v)}`);
      });
      expect(gone, kind).toEqual([]);
    }
  });
});

describe('R-KEEP-1: former spellings', () => {
  const upgrade = (spec: string) => [
    {
      file: 'u.yaml',
      text: `apiVersion: rollgate/v1
kind: Cluster
metadata: { name: c }
spec:
  system: postgres
  settings: { user: u }
  nodes: [{ id: a, address: 'a:1', host: { kind: local, directory: /a } }]
---
apiVersion: rollgate/v1
kind: RollingUpgrade
metadata: { name: u }
spec:
  cluster: c
  to: '17.10'
${spec}`,
    },
  ];
  const read = (spec: string) => parseSpecs(upgrade(spec)).upgrades.get('u');

  it('are today’s words behind the file', () => {
    const found = read(
      '  timeouts: { handover: 7s }\n  approvals: { before: [handover, handover/default, replace/handover] }',
    );
    expect(found?.timeouts).toMatchObject({ switchover: 7000 });
    expect(found?.timeouts).not.toHaveProperty('handover');
    expect(found?.approvals.before).toEqual(['switchover', 'switchover/default', 'replace/handover']);
  });

  it('are named as the file has them where their value is wrong', () => {
    expect(() => read('  timeouts:\n    handover: 7 s')).toThrow(
      /^u\.yaml:16:15 spec\.timeouts\.handover: found "7 s", but expected a duration/,
    );
  });

  it('beside today’s are an error that names both', () => {
    expect(() => read('  timeouts:\n    switchover: 5s\n    handover: 7s')).toThrow(
      'u.yaml:17:5 spec.timeouts.handover: "handover" is a deprecated name for "switchover", and both keys are set',
    );
  });

  it('are in the schema for editors, as deprecated', () => {
    expect(JSON.stringify(jsonSchema('RollingUpgrade'))).toMatch(/"handover":\{[^}]*"deprecated":true/);
  });
});
