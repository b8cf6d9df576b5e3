import { z, type ZodType } from 'zod';
import { counted } from '../../core/format.js';
import type { Path, SourceDocument } from './document-schemas.js';
import { problemAt, sourceTextAt, valueAt, writePath } from './document-schemas.js';
import { addSpellings, spellingsOf } from './former-spellings.js';
import type { SpecProblem } from './spec-error.js';

type Issue = z.core.$ZodIssue;

/** What zod found, in the words of the user's file. The values of secrets are never in it. */
export function problemsOfIssue(
  document: SourceDocument,
  schema: ZodType,
  issue: Issue,
  at: Path = [],
): SpecProblem[] {
  const path = [...at, ...issue.path];
  switch (issue.code) {
    case 'unrecognized_keys':
      return issue.keys.map((key) => unknownKey(document, schema, path, key));
    case 'invalid_union':
      return ofUnion(document, schema, issue, path);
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
      return [badValue(document, path, needOf(issue))];
  }
}

const mergeKey = '<<';

function unknownKey(document: SourceDocument, schema: ZodType, parent: Path, key: string): SpecProblem {
  const spaceless = /^[A-Za-z0-9_.-]+[:=]/.test(key);
  return problemAt(document, [...parent, key], {
    onKey: true,
    shownPath: writePath(parent),
    message: `unknown key ${showKey(key)}`,
    remedy: spaceless
      ? 'Separate the key from its value with a colon and a space.'
      : adviseOnKey(schema, document.value, parent, key),
  });
}

/** Of several shapes, the problems with the one that comes nearest: it has the deepest problems. */
function ofUnion(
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
    : issue.errors.flatMap((branch) => branch.filter(isAtRoot).map(needOf));
  return [badValue(document, path, [...new Set(wanted)].join(' or '), options)];
}

const isAtRoot = (issue: Issue): boolean => issue.path.length === 0 && issue.code !== 'unrecognized_keys';

function badKey(document: SourceDocument, path: Path, need: string): SpecProblem {
  const key = String(path.at(-1));
  return problemAt(document, path, {
    onKey: true,
    shownPath: writePath(path.slice(0, -1)),
    message: `invalid key ${showKey(key)}: expected ${need}`,
    remedy: `Change the key to ${need}.`,
  });
}

function badValue(
  document: SourceDocument,
  path: Path,
  need: string,
  options: readonly string[] = [],
): SpecProblem {
  const value = valueAt(document.value, path);
  if (value === undefined) {
    const key = path.length === 0 ? 'the document' : `"${String(path.at(-1))}"`;
    return problemAt(document, path, {
      message: `${key} is missing`,
      remedy: `Add the key and specify ${need}.`,
    });
  }
  if (typeof value === 'string' && need.includes(secretSyntax)) return plainSecret(document, path);
  const asText = needsText(need) && (typeof value === 'number' || typeof value === 'boolean');
  if (asText) return unquoted(document, path, value, need);
  const suggestion = typeof value === 'string' ? didYouMean(value, options) : undefined;
  return problemAt(document, path, {
    message: `found ${showValue(value, path)}, but expected ${need}`,
    remedy:
      suggestion ??
      `Specify ${need}${takesPlugins(path) ? ', or use --plugin <file> to load the plugin that defines this value' : ''}.`,
  });
}

/** Whether a system, host or router is named here. */
const takesPlugins = (path: Path): boolean =>
  /^spec\.(system|nodes\[\d+\]\.host\.kind|routing(\[\d+\])?\.kind)$/.test(writePath(path));

const stringType = 'a string';
const needsText = (need: string): boolean => need === stringType || need.startsWith(`${stringType} or `);

/** Every schema that accepts a secret reference shows this syntax in its error, including the schemas of plugins. */
const secretSyntax = 'env:NAME';

/** Says nothing of the value, not even its length. */
function plainSecret(document: SourceDocument, path: Path): SpecProblem {
  const name = String(path.at(-1))
    .replaceAll(/[^A-Za-z0-9]+/g, '_')
    .toUpperCase();
  return problemAt(document, path, {
    message: 'found a literal value, but expected a secret reference such as env:NAME or file:/absolute/path',
    remedy: `Store the secret in an environment variable or a file on each worker host, and refer to it as env:${name} or file:/run/secrets/${String(path.at(-1))}. If the value was a real secret, rotate it.`,
  });
}

/** `to: 17.10` is the number 17.1 for YAML: only quotes keep it. */
function unquoted(document: SourceDocument, path: Path, value: number | boolean, need: string): SpecProblem {
  const hidden = looksSecret(path);
  const source = sourceTextAt(document, path) ?? String(value);
  const read = source === String(value) ? '' : ` (written as ${source})`;
  return problemAt(document, path, {
    message: hidden
      ? `found a ${typeof value} (value hidden), but expected ${need}`
      : `found the unquoted ${typeof value} ${value}${read}, but expected ${need}`,
    remedy: hidden
      ? 'Put the value in quotes.'
      : `Put the value in quotes, as in ${String(path.at(-1))}: "${source}".`,
  });
}

/** What is needed, as a noun phrase that can follow "expected" or "Specify". */
function needOf(issue: Issue): string {
  switch (issue.code) {
    case 'invalid_type':
      // Replace zod's default message, but keep a custom message from the schema.
      return issue.message.startsWith('Invalid input')
        ? (typeWords[issue.expected] ?? issue.expected)
        : issue.message;
    case 'invalid_value':
      return issue.values.length === 1
        ? `"${String(issue.values[0])}"`
        : `one of ${issue.values.map(String).join(', ')}`;
    case 'too_small':
      return `${issue.inclusive === false ? 'more than' : 'at least'} ${countOf(issue.minimum, issue.origin)}`;
    case 'too_big':
      return `${issue.inclusive === false ? 'less than' : 'at most'} ${countOf(issue.maximum, issue.origin)}`;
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

const typeWords: Readonly<Record<string, string>> = {
  string: stringType,
  int: 'an integer',
  number: 'a number',
  boolean: 'true or false',
  array: 'a list',
  object: 'a map',
  record: 'a map',
};

function countOf(limit: number | bigint, origin: string): string {
  if (origin === 'array' || origin === 'set') return counted(Number(limit), 'entry', 'entries');
  return origin === 'string' ? counted(Number(limit), 'character') : String(limit);
}

type Schema = z.core.JSONSchema.BaseSchema;

/** What to say about a key that is not known at `parent`, judged by the schema of the document. */
function adviseOnKey(type: ZodType, document: unknown, parent: Path, key: string): string {
  if (key === mergeKey)
    return 'YAML merge keys are not supported. Use an alias for the whole value, or write out each key.';
  const schema = schemaOf(type);
  const map = schemaAt(schema, document, parent);
  const known = keysOf(map);
  const near = nearestWord(key, Object.keys(map.properties ?? {}));
  if (near !== undefined) return `Did you mean "${spellingsOf([...parent, near])[0]}"?`;
  const elsewhere = placesOf(schema, key, []);
  const first = elsewhere[0];
  if (first) return `Did you mean ${writePath(first)}?`;
  return known.length === 0
    ? 'Remove the key.'
    : `Remove the key. Valid keys at this level: ${known.join(', ')}.`;
}

/** Every document kind as JSON Schema, made once: plain data is easier to walk than zod types. */
const made = new WeakMap<ZodType, Schema>();
function schemaOf(type: ZodType): Schema {
  const cached = made.get(type);
  if (cached) return cached;
  const schema = z.toJSONSchema(type, { io: 'input', unrepresentable: 'any' });
  addSpellings(schema);
  made.set(type, schema);
  return schema;
}

function schemaAt(schema: Schema, document: unknown, path: Path): Schema {
  let at = choose(schema, document);
  for (const [depth, part] of path.entries()) {
    const next =
      typeof part === 'number' ? at.items : (at.properties?.[String(part)] ?? at.additionalProperties);
    if (typeof next !== 'object' || Array.isArray(next)) return {};
    at = choose(next, valueAt(document, path.slice(0, depth + 1)));
  }
  return at;
}

/** Of several shapes, the one whose constants are those of the value; otherwise one that is a map. */
function choose(schema: Schema, value: unknown): Schema {
  const options = (schema.oneOf ?? schema.anyOf ?? []).filter((o) => typeof o === 'object');
  if (options.length === 0) return schema;
  const fitting = options.find((option) => {
    const constants = Object.entries(option.properties ?? {}).filter(
      ([, p]) => typeof p === 'object' && p.const !== undefined,
    );
    return (
      constants.length > 0 &&
      constants.every(([key, p]) => typeof p === 'object' && p.const === valueAt(value, [key]))
    );
  });
  return fitting ?? options.find((o) => o.properties !== undefined) ?? schema;
}

const keysOf = (schema: Schema): string[] =>
  Object.entries(schema.properties ?? {}).flatMap(([key, child]) =>
    typeof child === 'object' && child.deprecated === true ? [] : [key],
  );

/** Where else in the document a key of this name belongs. */
function placesOf(schema: Schema, key: string, path: Path): Path[] {
  const here = schema.properties?.[key] === undefined ? [] : [[...path, spellingsOf([...path, key])[0]]];
  const below = Object.entries(schema.properties ?? {}).flatMap(([name, child]) =>
    typeof child === 'object' ? placesOf(child, key, [...path, name]) : [],
  );
  const options = [...(schema.oneOf ?? []), ...(schema.anyOf ?? [])].flatMap((option) =>
    typeof option === 'object' ? placesOf(option, key, path) : [],
  );
  return [...here, ...below, ...options];
}

/** Suggests the closest known word, if the given word looks like a misspelling of it. */
export function didYouMean(word: string, known: readonly string[]): string | undefined {
  const near = nearestWord(word, known);
  return near === undefined ? undefined : `Did you mean "${near}"?`;
}

/** The word among `known` that was probably meant, or `undefined` when none is near. */
export function nearestWord(word: string, known: readonly string[]): string | undefined {
  const wanted = normal(word);
  const ranked = known
    .map((candidate) => ({ candidate, distance: editDistance(wanted, normal(candidate)) }))
    .sort((a, b) => a.distance - b.distance);
  const best = ranked[0];
  const limit = Math.max(1, Math.floor(word.length / 3));
  return best && best.distance <= limit ? best.candidate : undefined;
}

const normal = (word: string): string => word.toLowerCase().replaceAll(/[-_]/g, '');

/** Insertions, deletions, replacements and swaps of neighbours. */
function editDistance(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const replace = (last[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      let cost = Math.min(replace, (last[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1);
      if (a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) cost = Math.min(cost, (beforeLast[j - 2] ?? 0) + 1);
      row.push(cost);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length] ?? 0;
}

const secretWords = /pass(word|wd|phrase)?|pwd|secret|token|credential|key|private|auth|salt/i;

/** Whether a value at this path may be a secret: such values are never shown. */
const looksSecret = (path: Path): boolean =>
  path.some((part) => typeof part === 'string' && secretWords.test(part));

/**
 * What was found, for a message. The value itself is shown only where it cannot be a secret: not below a key
 * that names one, and no text that could hold one (a URL with a password, a long opaque string).
 */
export function showValue(value: unknown, path: Path): string {
  if (value === undefined) return 'nothing';
  if (value === null) return 'an empty value';
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object') return 'a map';
  const type = `a ${typeof value}`;
  if (looksSecret(path)) return `${type} (value hidden)`;
  if (typeof value === 'number' || typeof value === 'boolean') return `the ${typeof value} ${value}`;
  if (typeof value !== 'string') return type;
  if (value === '') return 'an empty string';
  return /^[A-Za-z0-9 _.,:/+-]{1,48}$/.test(value) && !value.includes('://')
    ? `"${value}"`
    : `${type} of ${value.length} characters`;
}

/** A key as it may be shown: `password:x` without a space is one key in YAML, and its end is not shown. */
function showKey(key: string): string {
  if (key === mergeKey || /^[A-Za-z0-9_.-]{1,40}$/.test(key)) return `"${key}"`;
  const name = /^([A-Za-z0-9_.-]{1,40})[:=]/.exec(key)?.[1];
  return name === undefined ? `(${key.length} characters, not shown)` : `starting with "${name}"`;
}
