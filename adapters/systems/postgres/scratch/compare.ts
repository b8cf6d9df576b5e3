import { listed, type Obstacle } from '../../../../core/index.js';
import { taggedValues } from '../../../shell/output.js';
import type { VersionChange } from '../compatibility/detect.js';
import { majorOfRelease } from '../compatibility/releases.js';
import type { Definition } from '../major/definitions/definition.js';
import { diffDefinitions, outputSettings } from '../major/definitions/definitions.js';
import { relationQueries } from '../major/definitions/relations.js';

/*
 * Tries the schema comparison of a row copy on the throwaway instance, so that an object that `pg_dump` does not
 * reproduce is found before the rows are copied. The instance has other owners and privileges, and no comments or
 * tablespaces. Each version also quotes names and prints expressions differently, so only their presence is compared.
 */

const definitionsSql = (local: number, lower: number): string =>
  `BEGIN READ ONLY; ${outputSettings}; ${relationQueries
    .map(
      (
        query,
      ) => `SELECT jsonb_build_object('parent', replace(parent, '"', ''), 'object', replace(object, '"', ''), 'aspects', (
          SELECT coalesce(jsonb_object_agg(key, CASE WHEN key IN ('default', 'generated', 'definition', 'partition key', 'using', 'check')
                   OR (key = '' AND NOT aspects ? 'not null') THEN 'defined' ELSE replace(value, '"', '') END), '{}')
            FROM jsonb_each_text(aspects) WHERE value IS NOT NULL AND key !~ '^(owner|comment|tablespace|privileges )'))
        FROM (${query({ local, lower })}) d;`,
    )
    .join('\n')} COMMIT;`;

/** Returns the variables for `compare_definitions` in restore.sh. */
export function comparisonEnvironment({ method, from, to }: VersionChange): Record<string, string> {
  if (method !== 'rows') return {};
  const lower = majorOfRelease(from);
  return {
    // In a deadlock with partition maintenance, this session must be the one to fail.
    OLD_DEFINITIONS_SQL: `SET lock_timeout = '2s'; SET deadlock_timeout = '50ms'; ${definitionsSql(lower, lower)}`,
    NEW_DEFINITIONS_SQL: definitionsSql(majorOfRelease(to), lower),
  };
}

export function comparisonObstacles(database: string, output: string): Obstacle[] {
  const read = (tag: string): Definition[] =>
    taggedValues(output, tag).map((line) => JSON.parse(line) as Definition);
  const [source, target] = [read('old'), read('new')];
  // An application can create or drop an object, such as a partition, after the dump.
  const alsoIn = (others: Definition[]) => (one: Definition) =>
    others.some(({ object }) => object === one.object);
  const differences = diffDefinitions(source.filter(alsoIn(target)), target.filter(alsoIn(source)), []);
  if (differences.length === 0) return [];
  return [
    {
      code: 'PG_SCHEMA_INCOMPATIBLE',
      subject: database,
      message: `pg_dump does not reproduce objects in database ${database} exactly, so the validation after the copy would fail: ${listed(differences, 5)}`,
      remedy:
        'Change the objects on the source to the form that the target would have, or use another upgrade method.',
      acceptAs: 'schema-incompatible',
    },
  ];
}
