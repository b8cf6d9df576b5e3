import { isDeepStrictEqual } from 'node:util';
import { isMap, isNode, isScalar, parseDocument } from 'yaml';
import { z } from 'zod';

/*
 * Edits Patroni's YAML file line by line. Replaced lines remain as comments, and new lines are marked. Every edit can
 * therefore be reverted exactly, without losing changes that an operator has made to other lines in the meantime.
 */

/** The new values by section and key. A nested section has a dotted path, and must exist. */
export type Overrides = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

const addedSuffix = (to: string): string => ` # rollgate: set for the upgrade to ${to}`;
const replacedPrefix = (to: string): string => `# rollgate: before the upgrade to ${to}:`;

const Section = z.record(z.string(), z.unknown()).catch({});
const parse = (text: string) => parseDocument(text, { merge: true });

function revert(text: string, to: string): string {
  const prefix = replacedPrefix(to);
  return text
    .split('\n')
    .filter((line) => !line.endsWith(addedSuffix(to)))
    .map((line) => (line.startsWith(prefix) ? line.slice(prefix.length) : line))
    .join('\n');
}

/** Returns the entries of a mapping, each with its first and last line. */
function entriesOf(text: string, mapping: unknown) {
  const lineBefore = (offset: number): number => text.slice(0, offset).trimEnd().split('\n').length - 1;
  return (isMap(mapping) ? mapping.items : []).flatMap(({ key, value }) =>
    isScalar(key) && key.range && isNode(value) && value.range
      ? [{ key: key.value, value, first: lineBefore(key.range[1]), last: lineBefore(value.range[1]) }]
      : [],
  );
}

function setValue(text: string, to: string, sectionName: string, key: string, value: unknown): string {
  const lines = text.split('\n');
  let section: ReturnType<typeof entriesOf>[number] | undefined;
  let mapping: unknown = parse(text).contents;
  for (const name of sectionName.split('.')) {
    section = entriesOf(text, mapping).find((entry) => entry.key === name);
    mapping = section?.value;
  }
  const entries = entriesOf(text, mapping);
  const indent = (entries[0] && /^ +/.exec(lines[entries[0].first] ?? '')?.[0]) ?? '  ';
  const line = `${indent}${key}: ${JSON.stringify(value)}${addedSuffix(to)}`;
  const existing = entries.find((entry) => entry.key === key);
  if (existing) {
    const replaced = lines.slice(existing.first, existing.last + 1).map((old) => replacedPrefix(to) + old);
    lines.splice(existing.first, replaced.length, ...replaced, line);
  } else if (section) lines.splice(section.first + 1, 0, line);
  else lines.splice(text.endsWith('\n') ? -1 : lines.length, 0, `${sectionName}:${addedSuffix(to)}`, line);
  return lines.join('\n');
}

function withValues(value: unknown, [name, ...rest]: readonly string[], values: object): object {
  const section = Section.parse(value);
  return {
    ...section,
    ...(name === undefined ? values : { [name]: withValues(section[name], rest, values) }),
  };
}

/**
 * Reverts the earlier edits of the upgrade to version `to`, and applies `overrides`.
 * @returns `undefined` unless the result differs in exactly those values. Flow style, for example, cannot be edited.
 */
export function applyOverrides(current: string, to: string, overrides: Overrides): string | undefined {
  let text = revert(current, to);
  try {
    let expected: object = Section.parse(parse(text).toJS());
    for (const [section, values] of Object.entries(overrides)) {
      expected = withValues(expected, section.split('.'), values);
      for (const [key, value] of Object.entries(values)) text = setValue(text, to, section, key, value);
    }
    const result = parse(text);
    const isExact = result.errors.length === 0 && isDeepStrictEqual(Section.parse(result.toJS()), expected);
    return isExact ? text : undefined;
  } catch (error) {
    // A replaced line defined an anchor to which another line refers.
    if (error instanceof ReferenceError) return undefined;
    throw error;
  }
}
