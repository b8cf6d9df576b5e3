import { isRecord } from '../../core/api/shapes.js';
import { absoluteTime } from '../../core/schedule/syntax.js';
import { type Path, problemAt, type SourceDocument, sourceTextAt, valueAt } from './document-schemas.js';
import type { SpecProblem } from './spec-error.js';
import { dateAndTime, formOf, type Schema } from './value-forms.js';

/*
 * Converts a document to its canonical spelling before validation, so that stored state and plan hashes do not depend
 * on how a value was typed. The JSON Schema supplies the type of each value: `no` is false for a boolean key, and
 * remains text in a label.
 */

/** Keys with this prefix are ignored, so that they can hold YAML anchors. */
const extensionKey = /^x-/;

export function normalizeDocument(
  document: SourceDocument,
  root: Schema,
): { document: SourceDocument; problems: SpecProblem[] } {
  const problems: SpecProblem[] = [];

  function normalize(value: unknown, schemas: readonly unknown[], path: Path): unknown {
    const branches = schemas.flatMap(branchesOf);
    // A branch without a single type might accept the value as it is.
    if (branches.length === 0 || branches.some(({ type }) => typeof type !== 'string')) return value;
    if (isRecord(value)) return normalizeMap(value, branches, path);
    const isAcceptedAsIs = branches.some((branch) => !formOf(branch) && couldAccept(branch, value));
    const form = isAcceptedAsIs ? undefined : branches.map(formOf).find(Boolean);
    if (form) {
      const canonical = form.normalize(value);
      if (form === dateAndTime && canonical !== value)
        problems.push(...timeZoneProblems(document, path, String(canonical)));
      return canonical;
    }
    const items = branches.map((branch) => branch.items);
    if (Array.isArray(value)) return value.map((item, i) => normalize(item, items, [...path, i]));
    const isUnquoted = typeof value === 'number' && !isAcceptedAsIs && branches.some(takesNumericText);
    // A generated document has no lines. Its 17.1 may have been 17.10, so validation rejects the number.
    return isUnquoted && document.lines ? (sourceTextAt(document, path) ?? value) : value;
  }

  function normalizeMap(
    map: Readonly<Record<string, unknown>>,
    branches: readonly Schema[],
    path: Path,
  ): unknown {
    const matching = branches.filter((branch) => branch.type === 'object' && hasConstantsOf(branch, map));
    if (matching.length === 0) return map;
    return Object.fromEntries(
      Object.entries(map).flatMap(([key, child]) => {
        const schemas = matching.map((branch) => branch.properties?.[key] ?? branch.additionalProperties);
        if (extensionKey.test(key) && schemas.every((schema) => schema === false)) return [];
        return [[key, normalize(child, schemas, [...path, key])]];
      }),
    );
  }

  return { document: { ...document, value: normalize(document.value, [root], []) }, problems };
}

const isSchema = (schema: unknown): schema is Schema => isRecord(schema);

const branchesOf = (schema: unknown): Schema[] =>
  isSchema(schema) ? ((schema.oneOf ?? schema.anyOf)?.flatMap(branchesOf) ?? [schema]) : [];

/** Returns whether a map belongs to a branch of a union, which a key such as `kind` selects. */
const hasConstantsOf = (
  { properties = {}, required = [] }: Schema,
  map: Readonly<Record<string, unknown>>,
): boolean =>
  required.every((key) => {
    const property = properties[key];
    return !isSchema(property) || property.const === undefined || property.const === map[key];
  });

function couldAccept(schema: Schema, value: unknown): boolean {
  const choices: unknown[] | undefined = schema.const === undefined ? schema.enum : [schema.const];
  return choices?.includes(value) ?? typeof value === (schema.type === 'integer' ? 'number' : schema.type);
}

/** Returns whether a string can look like a number, as a version, a label or a command argument can. */
function takesNumericText(schema: Schema): boolean {
  const { pattern = '' } = schema;
  // JSON Schema omits the flags of a plugin's pattern, and Unicode escapes require one.
  return couldAccept(schema, '17') && new RegExp(pattern, /\\[pPu]\{/.test(pattern) ? 'u' : '').test('17');
}

/**
 * Requires a time zone for a date and time. The caller exempts the canonical spelling, whose default of UTC existing
 * files rely on.
 */
function timeZoneProblems(document: SourceDocument, path: Path, date: string): SpecProblem[] {
  const zones = [
    [...path.slice(0, -1), 'timezone'],
    ['spec', 'windows', 0, 'timezone'],
  ];
  if (absoluteTime(date) !== undefined || zones.some((zone) => valueAt(document.value, zone) !== undefined))
    return [];
  const example = date.replace(' ', 'T');
  const alternative = path.includes('freezes') ? ', or set "timezone" in the change freeze' : '';
  return [
    problemAt(document, path, {
      message: `"${String(valueAt(document.value, path))}" has no time zone, and the document has no maintenance window that supplies one`,
      remedy: `Add a UTC offset, as in ${example}Z or ${example}+01:00${alternative}.`,
    }),
  ];
}

/** Extends a JSON Schema with the spellings that `normalizeDocument` converts. */
export function withValueForms(schema: Schema, input: 'file' | 'value'): Schema {
  const isNumeric = input === 'file' && takesNumericText(schema);
  const alternatives =
    formOf(schema)?.alternatives ?? (isNumeric ? [{ type: 'number' } as const] : undefined);
  if (alternatives) {
    const { description, default: fallback, ...canonical } = schema;
    return {
      ...(description !== undefined && { description }),
      ...(fallback !== undefined && { default: fallback }),
      anyOf: [canonical, ...alternatives],
    };
  }
  const extend = <T>(child: T): T | Schema => (isSchema(child) ? withValueForms(child, input) : child);
  const { properties, additionalProperties, items, oneOf, anyOf } = schema;
  return {
    ...schema,
    ...(properties && {
      properties: Object.fromEntries(Object.entries(properties).map(([key, child]) => [key, extend(child)])),
    }),
    ...(additionalProperties === false && { patternProperties: { [extensionKey.source]: {} } }),
    ...(isSchema(additionalProperties) && { additionalProperties: extend(additionalProperties) }),
    ...(isSchema(items) && { items: extend(items) }),
    ...(oneOf && { oneOf: oneOf.map(extend) }),
    ...(anyOf && { anyOf: anyOf.map(extend) }),
  };
}
