import { type Document, isAlias, isMap, isNode, isScalar, isSeq, type Pair, Scalar, visit } from 'yaml';

export const resolveAlias = (yaml: Document, node: unknown): unknown =>
  isAlias(node) ? node.resolve(yaml) : node;

/** The parser represents an unquoted `<<` as a symbol. */
const isMerge = ({ key }: Pair): boolean => isScalar(key) && typeof key.value === 'symbol';

function mergeSources(yaml: Document, { value }: Pair): unknown[] {
  const source = resolveAlias(yaml, value);
  return isSeq(source) ? source.items.map((item) => resolveAlias(yaml, item)) : [source];
}

/** Returns the entries of a map, followed by its merged entries in order of precedence. */
export function pairsOf(yaml: Document, node: unknown): Pair[] {
  if (!isMap(node)) return [];
  const sources = node.items.filter(isMerge).flatMap((pair) => mergeSources(yaml, pair));
  return [
    ...node.items.filter((pair) => !isMerge(pair)),
    ...sources.flatMap((source) => pairsOf(yaml, source)),
  ];
}

interface KeyError {
  readonly code: 'DUPLICATE_KEY' | 'NON_STRING_KEY' | 'BAD_MERGE';
  readonly offset: number;
  readonly key?: string;
}

/**
 * Replaces each key in the tree with its source text, and returns the invalid keys. The parser cannot check for
 * duplicates, because it reads 17.1 and 17.10 as the same number.
 */
export function convertKeysToText(yaml: Document): KeyError[] {
  const errors: KeyError[] = [];
  visit(yaml, {
    Map(_, map, ancestors) {
      const seen = new Set<string>();
      const canMerge = (source: unknown): boolean =>
        isMap(source) && source !== map && !ancestors.includes(source);
      for (const pair of map.items) {
        const { range, anchor } = isNode(pair.key) ? pair.key : map;
        const offset = range?.[0] ?? 0;
        const node = resolveAlias(yaml, pair.key);
        if (isMerge(pair)) {
          if (!mergeSources(yaml, pair).every(canMerge)) errors.push({ code: 'BAD_MERGE', offset });
        } else if (isScalar(node) && node.value !== null) {
          const key = node.source ?? '';
          if (seen.has(key)) errors.push({ code: 'DUPLICATE_KEY', offset, key });
          seen.add(key);
          pair.key = Object.assign(new Scalar(key), {
            range,
            anchor,
            source: key,
            type: Scalar.QUOTE_DOUBLE,
          });
        } else errors.push({ code: 'NON_STRING_KEY', offset });
      }
    },
  });
  return errors;
}
