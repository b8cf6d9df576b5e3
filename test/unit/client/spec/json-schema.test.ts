import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { kinds, type Kind } from '../../../../core/schemas.js';
import { jsonSchema, type JsonSchema } from '../../../../adapters/spec/json-schema.js';

const example = (name: string, of = 'postgres'): unknown =>
  parse(readFileSync(new URL(`../../../../docs/examples/${of}/${name}`, import.meta.url), 'utf8'));

/** Returns the paths of all schema properties that have no description. */
function undescribed(schema: JsonSchema, path: string): string[] {
  const children = Object.entries(schema.properties ?? {}).flatMap(([key, child]) =>
    typeof child === 'object'
      ? [
          ...(child.description === undefined ? [`${path}.${key}`] : []),
          ...undescribed(child, `${path}.${key}`),
        ]
      : [],
  );
  const others = [
    ...(schema.oneOf ?? []),
    ...(schema.anyOf ?? []),
    schema.items,
    schema.additionalProperties,
  ];
  return [
    ...children,
    ...others.flatMap((o) => (typeof o === 'object' && !Array.isArray(o) ? undescribed(o, path) : [])),
  ];
}

describe('R-SPEC-2: the JSON Schema for editors', () => {
  test.each(Object.keys(kinds) as Kind[])('%s: draft 2020-12, strict, and every key is described', (kind) => {
    const schema = jsonSchema(kind);
    expect(schema.$schema).toBe('https://json-schema.org/draft/2020-12/schema');
    expect(schema.additionalProperties).toBe(false);
    expect(schema.required).toEqual(['apiVersion', 'kind', 'metadata', 'spec']);
    expect(undescribed(schema, kind)).toEqual([]);
  });

  test('the combined schema has one branch per kind', () => {
    const constants = (jsonSchema().oneOf ?? []).map((o) => {
      const kind = typeof o === 'object' ? o.properties?.kind : undefined;
      return typeof kind === 'object' ? (kind.anyOf?.at(-1) ?? kind).const : undefined;
    });
    expect(constants).toEqual(
      Object.keys(kinds).map((kind) => kind.replace('InPlaceUpgrade', 'MajorUpgrade')),
    );
  });

  test('accepts the examples and rejects invalid documents', () => {
    // Round-trip through JSON to get the schema as an editor sees it.
    const schema = z.fromJSONSchema(
      z.record(z.string(), z.unknown()).parse(JSON.parse(JSON.stringify(jsonSchema()))),
    );
    const cluster = z.record(z.string(), z.any()).parse(example('cluster.yaml'));
    const upgrade = z.record(z.string(), z.any()).parse(example('upgrade.yaml'));
    expect(schema.safeParse(cluster).error).toBeUndefined();
    expect(schema.safeParse(upgrade).error).toBeUndefined();
    for (const name of ['cluster.yaml', 'upgrade.yaml', 'formation.yaml']) {
      expect(schema.safeParse(example(name, 'etcd')).error, name).toBeUndefined();
    }
    expect(schema.safeParse(example('cluster.yaml', 'nats')).error).toBeUndefined();
    expect(schema.safeParse(example('cluster.yaml', 'zookeeper')).error).toBeUndefined();
    const switching = readFileSync(
      new URL('../../../../docs/examples/version-switch.yaml', import.meta.url),
      'utf8',
    );
    for (const document of switching.split('\n---\n')) {
      expect(schema.safeParse(parse(document)).error).toBeUndefined();
    }
    const formation = z.record(z.string(), z.any()).parse(example('formation.yaml', 'etcd'));
    expect(schema.safeParse({ ...formation, kind: 'RollingUpgrade' }).success).toBe(false);
    expect(schema.safeParse({ ...formation, spec: { cluster: 'registry', seed: 'etcd-1' } }).success).toBe(
      false,
    );
    expect(schema.safeParse({ ...upgrade, spec: { cluster: 'orders', to: true } }).success).toBe(false);
    expect(schema.safeParse({ ...upgrade, speck: {} }).success).toBe(false);
    expect(schema.safeParse({ ...cluster, kind: 'RollingUpgrade' }).success).toBe(false);
  });
});
