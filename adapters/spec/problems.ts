import { z, type ZodType } from 'zod';
import { counted } from '../../core/format.js';
import {
  type Path,
  type SourceDocument,
  problemAt,
  sourceTextAt,
  valueAt,
  formatPath,
} from './document-schemas.js';
import { addSpellings, spellingsOf } from './former-spellings.js';
import { looksSecret, showKey, showValue } from './show-value.js';
import type { SpecProblem } from './spec-error.js';
import { didYouMean, nearestWord } from '../../core/suggest.js';

/* Messages never include a value that could be a secret. */

type Issue = z.core.$ZodIssue;

/** `parent` is the path of the enclosing issue, if any. */
export function problemsOfIssue(
  document: SourceDocument,
  schema: ZodType,
  issue: Issue,
  parent: Path = [],
): SpecProblem[] {
  const path = [...parent, ...issue.path];
  switch (issue.code) {
    case 'unrecognized_keys':
      return issue.keys.map((key) => unknownKey(document, schema, path, key));
    case 'invalid_union':
      return unionProblems(document, schema, issue, path);
    case 'invalid_key':
      return [badKey(document, path, issue.issues[0]?.message ?? 'a different key')];
    case 'invalid_element':
      return issue.issues.flatMap((inner) => problemsOfIssue(document, schema, inner, path));
    case 'invalid_type':
    case 'invalid_value':
    case 'invalid_format':
    case 'too_small':
    case 'too_big':
    case 'not_multiple_of':
    case 'custom':
      return [badValue(document, path, describeExpected(issue))];
  }
}

function unknownKey(document: SourceDocument, schema: ZodType, parent: Path, key: string): SpecProblem {
  // YAML parses `port:5432` or `port=5432` as a single key.
  const lacksSpace = /^[A-Za-z0-9_.-]+[:=]/.test(key);
  return problemAt(document, [...parent, key], {
    onKey: true,
    shownPath: formatPath(parent),
    message: `unknown key ${showKey(key)}`,
    remedy: lacksSpace
      ? 'Separate the key from its value with a colon and a space.'
      : adviseOnKey(schema, document.value, parent, key),
  });
}

/**
 * Reports the issues of the first union branch whose outer type matches, or else lists the allowed
 * alternatives.
 */
function unionProblems(
  document: SourceDocument,
  schema: ZodType,
  issue: Extract<Issue, { code: 'invalid_union' }>,
  path: Path,
): SpecProblem[] {
  const options = 'options' in issue && Array.isArray(issue.options) ? issue.options.map(String) : [];
  const discriminated = options.length > 0;
  const nearest = issue.errors.find((branch) => branch.every((inner) => !isAtRoot(inner)));
  if (!discriminated && nearest) {
    return nearest.flatMap((inner) => problemsOfIssue(document, schema, inner, path));
  }
  const wanted = discriminated
    ? options.map((o) => `"${o}"`)
    : issue.errors.flatMap((branch) => branch.filter(isAtRoot).map(describeExpected));
  return [badValue(document, path, [...new Set(wanted)].join(' or '), options)];
}

/** Returns whether a union branch rejected the value as a whole, rather than something inside it. */
const isAtRoot = (issue: Issue): boolean => issue.path.length === 0 && issue.code !== 'unrecognized_keys';

function badKey(document: SourceDocument, path: Path, expected: string): SpecProblem {
  const key = String(path.at(-1));
  return problemAt(document, path, {
    onKey: true,
    shownPath: formatPath(path.slice(0, -1)),
    message: `invalid key ${showKey(key)}: expected ${expected}`,
    remedy: `Change the key to ${expected}.`,
  });
}

function badValue(
  document: SourceDocument,
  path: Path,
  expected: string,
  options: readonly string[] = [],
): SpecProblem {
  const value = valueAt(document.value, path);
  if (value === undefined) {
    const key = path.length === 0 ? 'the document' : `"${String(path.at(-1))}"`;
    return problemAt(document, path, {
      message: `${key} is missing`,
      remedy: `Add the key and specify ${expected}.`,
    });
  }
  if (typeof value === 'string' && expected.includes(secretSyntax)) return plainSecret(document, path);
  const asText = expectsString(expected) && (typeof value === 'number' || typeof value === 'boolean');
  if (asText) return unquoted(document, path, value, expected);
  if (
    typeof value === 'string' &&
    /^-?\d+(\.\d+)?$/.test(value) &&
    /^(a number|an integer|a positive integer)/.test(expected)
  )
    return problemAt(document, path, {
      message: `found ${showValue(value, path)} in quotes, but expected ${expected}`,
      remedy: 'Remove the quotes.',
    });
  const suggestion = typeof value === 'string' ? didYouMean(value, options) : undefined;
  return problemAt(document, path, {
    message: `found ${showValue(value, path)}, but expected ${expected}`,
    remedy:
      suggestion ??
      `Specify ${expected}${takesPlugins(path) ? ', or use --plugin <file> to load the plugin that defines this value' : ''}.`,
  });
}

/** Returns whether the path selects a system, host kind or router, all of which plugins can add. */
const takesPlugins = (path: Path): boolean =>
  /^spec\.(system|nodes\[\d+\]\.host\.kind|routing(\[\d+\])?\.kind)$/.test(formatPath(path));

const stringType = 'a string';
const expectsString = (expected: string): boolean =>
  expected === stringType || expected.startsWith(`${stringType} or `);

/** Every schema that accepts a secret reference shows this syntax in its error, including the schemas of plugins. */
const secretSyntax = 'env:NAME';

/** The message must reveal neither the value nor its length. */
function plainSecret(document: SourceDocument, path: Path): SpecProblem {
  const name = String(path.at(-1))
    .replaceAll(/[^A-Za-z0-9]+/g, '_')
    .toUpperCase();
  return problemAt(document, path, {
    message: 'found a literal value, but expected a secret reference such as env:NAME or file:/absolute/path',
    remedy: `Store the secret in an environment variable or a file on each worker host, and refer to it as env:${name} or file:/run/secrets/${String(path.at(-1))}. If the value was a real secret, rotate it.`,
  });
}

/** Reports a value that needs quotes. For example, JSON input turns the version 17.10 into 17.1. */
function unquoted(
  document: SourceDocument,
  path: Path,
  value: number | boolean,
  expected: string,
): SpecProblem {
  const hidden = looksSecret(path);
  const source = sourceTextAt(document, path) ?? String(value);
  const sourceNote = source === String(value) ? '' : ` (written as ${source})`;
  return problemAt(document, path, {
    message: hidden
      ? `found a ${typeof value} (value hidden), but expected ${expected}`
      : `found the unquoted ${typeof value} ${value}${sourceNote}, but expected ${expected}`,
    // Without the source text, 17.1 may have been written as 17.10, so do not suggest a value.
    remedy:
      hidden || !document.lines
        ? 'Put the value in quotes.'
        : `Put the value in quotes, as in ${String(path.at(-1))}: "${source}".`,
  });
}

/** Describes the expected value as a noun phrase that can follow "expected" or "Specify". */
function describeExpected(issue: Issue): string {
  switch (issue.code) {
    case 'invalid_type':
      // Replace zod's default message, but keep a custom message from the schema.
      return issue.message.startsWith('Invalid input')
        ? (typeNames[issue.expected] ?? issue.expected)
        : issue.message;
    case 'invalid_value':
      return issue.values.length === 1
        ? `"${String(issue.values[0])}"`
        : `one of ${issue.values.map(String).join(', ')}`;
    case 'too_small':
      return `${issue.inclusive === false ? 'more than' : 'at least'} ${formatLimit(issue.minimum, issue.origin)}`;
    case 'too_big':
      return `${issue.inclusive === false ? 'less than' : 'at most'} ${formatLimit(issue.maximum, issue.origin)}`;
    case 'invalid_format':
    case 'custom':
    case 'not_multiple_of':
    case 'unrecognized_keys':
    case 'invalid_union':
    case 'invalid_key':
    case 'invalid_element':
      return issue.message;
  }
}

const typeNames: Readonly<Record<string, string>> = {
  string: stringType,
  int: 'an integer',
  number: 'a number',
  boolean: 'true or false',
  array: 'a list',
  object: 'a map',
  record: 'a map',
};

function formatLimit(limit: number | bigint, origin: string): string {
  if (origin === 'array' || origin === 'set') return counted(Number(limit), 'entry', 'entries');
  return origin === 'string' ? counted(Number(limit), 'character') : String(limit);
}

type Schema = z.core.JSONSchema.BaseSchema;

function adviseOnKey(type: ZodType, document: unknown, parent: Path, key: string): string {
  const schema = toJsonSchema(type);
  const map = schemaAt(schema, document, parent);
  const known = keysOf(map);
  const near = nearestWord(key, Object.keys(map.properties ?? {}));
  if (near !== undefined) return `Did you mean "${spellingsOf([...parent, near])[0]}"?`;
  const elsewhere = findKeyPaths(schema, document, key, []);
  const first = elsewhere[0];
  if (first) return `Did you mean ${formatPath(first)}?`;
  return known.length === 0
    ? 'Remove the key.'
    : `Remove the key. Valid keys at this level: ${known.join(', ')}.`;
}

/** A JSON Schema is easier to traverse than its Zod type. */
const schemaCache = new WeakMap<ZodType, Schema>();
export function toJsonSchema(type: ZodType): Schema {
  const cached = schemaCache.get(type);
  if (cached) return cached;
  const schema = z.toJSONSchema(type, { io: 'input', unrepresentable: 'any' });
  addSpellings(schema);
  schemaCache.set(type, schema);
  return schema;
}

function schemaAt(schema: Schema, document: unknown, path: Path): Schema {
  let current = selectBranch(schema, document);
  for (const [depth, part] of path.entries()) {
    const next =
      typeof part === 'number'
        ? current.items
        : (current.properties?.[String(part)] ?? current.additionalProperties);
    if (typeof next !== 'object' || Array.isArray(next)) return {};
    current = selectBranch(next, valueAt(document, path.slice(0, depth + 1)));
  }
  return current;
}

const branchesOf = (schema: Schema): Schema[] =>
  (schema.oneOf ?? schema.anyOf ?? []).filter((option) => typeof option === 'object');

/** Returns the branch of a union that a key such as `system` or `kind` selects. */
const matchingBranch = (schema: Schema, value: unknown): Schema | undefined =>
  branchesOf(schema).find((option) => {
    const constants = Object.entries(option.properties ?? {}).flatMap(([key, p]) =>
      typeof p === 'object' && p.const !== undefined ? [{ key, expected: p.const }] : [],
    );
    return constants.length > 0 && constants.every(({ key, expected }) => expected === valueAt(value, [key]));
  });

const selectBranch = (schema: Schema, value: unknown): Schema =>
  matchingBranch(schema, value) ?? branchesOf(schema).find((o) => o.properties !== undefined) ?? schema;

const keysOf = (schema: Schema): string[] =>
  Object.entries(schema.properties ?? {}).flatMap(([key, child]) =>
    typeof child === 'object' && child.deprecated === true ? [] : [key],
  );

function findKeyPaths(schema: Schema, value: unknown, key: string, path: Path): Path[] {
  const here = schema.properties?.[key] === undefined ? [] : [[...path, spellingsOf([...path, key])[0]]];
  const below = Object.entries(schema.properties ?? {}).flatMap(([name, child]) =>
    typeof child === 'object' ? findKeyPaths(child, valueAt(value, [name]), key, [...path, name]) : [],
  );
  const match = matchingBranch(schema, value);
  const options = (match ? [match] : branchesOf(schema)).flatMap((option) =>
    findKeyPaths(option, value, key, path),
  );
  return [...here, ...below, ...options];
}
