import type { z } from 'zod';
import { isRecord } from '../../core/api/shapes.js';
import { trainKinds } from '../../core/train/operation.js';

/*
 * Every name that changed between releases is declared here, and both spellings remain valid. Input is converted to the
 * stored spelling, which is the only one that workflows, stored state and JSON output use. The stored spelling can be
 * either the current or the former one. Text output always uses the current spelling.
 */

type Path = readonly PropertyKey[];
type JsonSchema = z.core.JSONSchema.BaseSchema;

const majorUpgrade = { current: 'MajorUpgrade', stored: 'StorageMigration' } as const;

/** A MajorUpgrade with `method: pg-upgrade` has its own schema, and is stored as this kind. */
const inPlaceKind = 'InPlaceUpgrade';

/** A misspelled or missing method selects the schema that fits the other keys, so that only the method is reported. */
const isInPlace = (spec: unknown): boolean =>
  isRecord(spec) && (spec['method'] === 'pg-upgrade' || ('to' in spec && !('destination' in spec)));

/** Returns a unique name for the schema of a stored kind. */
export const schemaName = (kind: string): string => (kind === inPlaceKind ? kind : kindName(kind));

/** Returns the name of a document kind for text output. */
export const kindName = (kind: string): string =>
  kind === majorUpgrade.stored || kind === inPlaceKind ? majorUpgrade.current : kind;

export const storedKind = (kind: string): string =>
  kind === majorUpgrade.current ? majorUpgrade.stored : kind;

/** For text output, use `stepName`. */
export const storedStep = (step: string): string =>
  step === 'finalize' ? 'accept' : step.replace(/^handover(?=$|\/)/, 'switchover');

/** The hidden top-level commands that are now `major` and `major validate`. */
export const formerCommands = { major: 'migrate', majorValidate: 'validate' } as const;

/** The hidden flag that is now `--major-upgrade`. */
export const formerMajorUpgradeFlag = '--migration <name>';

export interface MajorUpgradeSelection {
  readonly majorUpgrade?: string;
  readonly migration?: string;
}

export const selectedMajorUpgrade = (options: MajorUpgradeSelection): string | undefined =>
  options.majorUpgrade ?? options.migration;

/** With `discover --major`, `--to` is the former spelling of `--target-hosts`. */
export const selectedTargetHosts = (options: {
  readonly targetHosts?: string;
  readonly to?: string;
}): string | undefined => options.targetHosts ?? options.to;

interface RenamedKey {
  /** The stored document kind. Omitted if the key is valid in every kind that has the parent map. */
  readonly kind?: string;
  /** The path of the map that contains the key. `*` matches every entry of a list. */
  readonly parent: readonly string[];
  readonly current: string;
  readonly former: string;
  readonly stored: 'current' | 'former';
}

/** The maps that contain run settings: in the document of a run, and in a release train. */
const runSettings = [['spec'], ...trainKinds.map(({ train }) => ['spec', train.key])];

const approveFinalize = { current: 'approveFinalize', former: 'acceptance', stored: 'former' } as const;

const renamedKeys: readonly RenamedKey[] = [
  ...runSettings.map((path): RenamedKey => ({
    parent: [...path, 'timeouts'],
    current: 'switchover',
    former: 'handover',
    stored: 'current',
  })),
  {
    kind: 'ReleaseTrain',
    parent: ['spec', 'waves', '*'],
    current: 'maxConcurrent',
    former: 'atOnce',
    stored: 'former',
  },
  { kind: 'StorageChange', parent: ['spec'], ...approveFinalize },
  { kind: 'StorageMigration', parent: ['spec', 'observe'], ...approveFinalize },
];

const renamedKeysOf = (kind: string): RenamedKey[] =>
  renamedKeys.filter((key) => (key.kind ?? kind) === kind);

/** Returns all spellings of the last key in a path, starting with the current one. */
export function spellingsOf(path: Path): readonly [string, ...string[]] {
  const name = String(path.at(-1));
  const renamed = renamedKeys.find(
    ({ parent, current, former }) =>
      (name === current || name === former) &&
      parent.length === path.length - 1 &&
      parent.every((part, i) => part === '*' || part === path[i]),
  );
  return renamed ? [renamed.current, renamed.former] : [name];
}

/** A map that contains both spellings of a key. The path points to the former spelling. */
interface Conflict {
  readonly path: Path;
  readonly message: string;
  readonly remedy: string;
}

export function withStoredSpellings(document: unknown): { value: unknown; conflicts: Conflict[] } {
  const conflicts: Conflict[] = [];
  if (!isRecord(document) || typeof document['kind'] !== 'string') return { value: document, conflicts };
  const named = storedKind(document['kind']);
  const kind = named === majorUpgrade.stored && isInPlace(document['spec']) ? inPlaceKind : named;
  let value: unknown = { ...document, kind };
  for (const path of runSettings) {
    value = replaceAt(value, [...path, 'approvals', 'before', '*'], (step) =>
      typeof step === 'string' ? storedStep(step) : step,
    );
  }
  for (const key of renamedKeysOf(kind)) {
    const { current, former } = key;
    value = replaceAt(value, key.parent, (map, path) => {
      if (!isRecord(map) || !(current in map || former in map)) return map;
      if (current in map && former in map) {
        conflicts.push({
          path: [...path, former],
          message: `"${former}" is a deprecated name for "${current}", and both keys are set`,
          remedy: `Remove "${former}" and keep "${current}".`,
        });
      }
      const stored = key[key.stored];
      const { [stored === current ? former : current]: aliased, ...rest } = map;
      // `rest` comes last, so a value that already has the stored spelling takes precedence.
      return { [stored]: aliased, ...rest };
    });
  }
  return { value, conflicts };
}

/** Copies instead of modifying, because a YAML anchor can share a value with a location where the alias does not apply. */
function replaceAt(
  value: unknown,
  [part, ...rest]: readonly string[],
  replace: (found: unknown, path: Path) => unknown,
  path: Path = [],
): unknown {
  if (part === undefined) return replace(value, path);
  if (part === '*')
    return Array.isArray(value)
      ? value.map((item, i) => replaceAt(item, rest, replace, [...path, i]))
      : value;
  if (!isRecord(value) || !(part in value)) return value;
  return { ...value, [part]: replaceAt(value[part], rest, replace, [...path, part]) };
}

/** Adds both spellings to the JSON Schema of one document kind, and marks the former spellings as deprecated. */
export function addSpellings(schema: JsonSchema): void {
  const kindSchema = childOf(schema, 'kind');
  const kind = kindSchema?.const;
  if (!kindSchema || typeof kind !== 'string') return;
  if (kind === inPlaceKind) kindSchema.const = kindName(kind);
  else if (kindName(kind) !== kind) {
    delete kindSchema.const;
    kindSchema.anyOf = [{ const: kindName(kind) }, { const: kind, ...deprecatedFor(kindName(kind)) }];
  }
  for (const key of renamedKeysOf(kind)) {
    const { current, former } = key;
    const map = key.parent.reduce<JsonSchema | undefined>(childOf, schema);
    const property = childOf(map, key[key.stored]);
    if (!map || !property) continue;
    const deprecated: JsonSchema = { deprecated: true, ...property, ...deprecatedFor(current) };
    // A tool that fills in defaults must not set both keys.
    delete deprecated.default;
    map.properties = { ...map.properties, [current]: property, [former]: deprecated };
  }
}

const deprecatedFor = (current: string): JsonSchema => ({
  description: `Deprecated. Use \`${current}\` instead.`,
  deprecated: true,
});

function childOf(schema: JsonSchema | undefined, part: string): JsonSchema | undefined {
  const child = part === '*' ? schema?.items : schema?.properties?.[part];
  return typeof child === 'object' && !Array.isArray(child) ? child : undefined;
}
