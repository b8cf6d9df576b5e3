import { isUtf8 } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import type { ClientBase } from 'pg';
import type { EffectContext, MigrationFacet } from '../../../../../core/index.js';
import type { Server } from '../../server/primary.js';
import { queryValues, majorVersion, queryRows } from '../../server/query.js';
import { type Sessions, settingsOf } from '../../server/sessions.js';
import { isRewindRole } from '../cutover/clients.js';
import { beginSnapshot } from '../held-snapshot.js';
import { unforcedTables } from '../row-security.js';
import { pairPrimaries } from '../servers.js';
import { databaseQueries } from './database-objects.js';
import { type Definition, type DefinitionQuery, secretPrefix } from './definition.js';
import { forcedRowSecurity, relationQueries } from './relations.js';
import { readKeywords, respell, unquoteKeywords } from './spelling.js';
import { applyRole } from '../../server/objects.js';

const queries: readonly DefinitionQuery[] = [...relationQueries, ...databaseQueries];

/**
 * Implements the schema comparison, which reads both catalogs and returns one message for each difference. It
 * covers what `pg_dump` and `pg_dumpall` write, except:
 *
 * - rows, large objects, sequence values and the `LOGIN` attribute;
 * - security labels, subscriptions and prepared transactions, which the preflight checks reject;
 * - changed privileges on built-in objects and extension members.
 *
 * Definitions come from the `pg_get_…def` functions, and spelling.ts decides whether two texts are
 * equivalent.
 */
export function createCompareDefinitions(sessions: Sessions): MigrationFacet['compareDefinitions'] {
  return async (pair, ctx) => {
    const { source, destination } = await pairPrimaries(sessions, pair);
    const lower = Math.min(await source.withClient(majorVersion), await destination.withClient(majorVersion));
    const read = async (server: Server): Promise<Definition[]> => {
      ctx.signal.throwIfAborted();
      const definitions = await readDefinitions(server, lower);
      ctx.heartbeat();
      return definitions;
    };
    const ignoredRoles = [
      applyRole,
      settingsOf(pair.source).user,
      settingsOf(pair.destination).user,
      ...(await destination.withClient(rewindRoles)),
    ];
    const [sourceWords, targetWords] = [
      await source.withClient(readKeywords),
      await destination.withClient(readKeywords),
    ];
    // A name that is a keyword in only one version is quoted by only one server, which is not a difference.
    const unshared = [...sourceWords, ...targetWords].filter(
      (word) => sourceWords.includes(word) !== targetWords.includes(word),
    );
    const onSource = unquoteKeywords(await read(source), unshared);
    const onTarget = unquoteKeywords(await read(destination), unshared);
    const aligned = await alignSpelling(destination, onSource, onTarget, unshared, ctx);
    return diffDefinitions(aligned, onTarget, ignoredRoles);
  };
}

const rewindRoles = (client: ClientBase): Promise<string[]> =>
  queryValues(client, `SELECT r.rolname::text FROM pg_roles r WHERE ${isRewindRole}`);

/**
 * Fixes every setting that affects how a default or view is printed. JIT is off because it slows catalog
 * queries.
 */
export const outputSettings = `
  SET LOCAL search_path = ''; SET LOCAL quote_all_identifiers = off; SET LOCAL DateStyle = ISO;
  SET LOCAL IntervalStyle = postgres; SET LOCAL TimeZone = 'UTC'; SET LOCAL extra_float_digits = 1;
  SET LOCAL bytea_output = hex; SET LOCAL standard_conforming_strings = on; SET LOCAL jit = off`;

/**
 * Rewrites the source's definitions in the target's spelling where both are equivalent. The temporary objects
 * that this creates on the target are rolled back.
 */
const alignSpelling = (
  destination: Server,
  sourceDefinitions: readonly Definition[],
  targetDefinitions: readonly Definition[],
  words: readonly string[],
  ctx: EffectContext,
): Promise<Definition[]> =>
  destination.withClient(
    async (client) => {
      const onTarget = byObject(targetDefinitions);
      const definitions: Definition[] = [];
      for (const definition of sourceDefinitions) {
        const other = onTarget.get(definition.object);
        if (!other || isDeepStrictEqual(definition.parsed?.texts, other.parsed?.texts)) {
          definitions.push(definition);
          continue;
        }
        ctx.signal.throwIfAborted();
        await client.query(`BEGIN READ WRITE; ${outputSettings}`);
        definitions.push(await respell(client, definition, other, words));
        await client.query('ROLLBACK');
        ctx.heartbeat();
      }
      return definitions;
    },
    { statementTimeoutMs: 120_000 },
  );

/** Reads all definitions of a database in one snapshot. */
const readDefinitions = (server: Server, lower: number): Promise<Definition[]> =>
  server.withClient(
    async (client) => {
      // Deparsing locks tables. In a deadlock with partition maintenance, this session must be the one to fail.
      await client.query(`${beginSnapshot}; ${outputSettings}; SET LOCAL deadlock_timeout = '50ms'`);
      const local = await majorVersion(client);
      const definitions: Definition[] = [];
      for (const query of queries) {
        definitions.push(...(await queryRows<Definition>(client, query({ local, lower }))));
      }
      // rollgate suspends FORCE ROW LEVEL SECURITY while a cluster is fenced, so report the original value.
      const unforced = new Set((await unforcedTables(client)).map((table) => `table ${table}`));
      await client.query('COMMIT');
      return definitions.map((d) =>
        unforced.has(d.object) ? { ...d, aspects: { ...d.aspects, [forcedRowSecurity]: 'yes' } } : d,
      );
    },
    { statementTimeoutMs: 120_000 },
  );

/**
 * Lists the objects of an SQL_ASCII database whose definitions are not valid UTF-8, the encoding that
 * rollgate reads.
 */
export async function findNonUtf8Objects(client: ClientBase): Promise<string[]> {
  const local = await majorVersion(client);
  const invalid: string[] = [];
  for (const query of queries) {
    const { rows } = await client.query<{ object: Buffer; text: Buffer }>(
      `SELECT convert_to(d.object, 'SQL_ASCII') AS object, convert_to(d.aspects::text, 'SQL_ASCII') AS text
         FROM (${query({ local, lower: local })}) d`,
    );
    invalid.push(...rows.filter((d) => !isUtf8(d.object) || !isUtf8(d.text)).map((d) => d.object.toString()));
  }
  return invalid;
}

/** Longer values, and those with several lines, are reported only as different. */
const maxShownLength = 100;

/**
 * Returns one message for each difference, sorted by object name. If an object exists on only one cluster,
 * its children are not reported.
 * @param ignoredRoles cluster-specific roles, such as those that rollgate connects as
 */
export function diffDefinitions(
  source: readonly Definition[],
  destination: readonly Definition[],
  ignoredRoles: readonly string[],
): string[] {
  const [onSource, onTarget] = [byObject(source), byObject(destination)];
  const oneSided = (object: string): boolean => onSource.has(object) !== onTarget.has(object);
  const skipped = (definition: Definition): boolean =>
    definition.parent !== null && (oneSided(definition.parent) || isRoleIn(definition.parent, ignoredRoles));
  const objects = [...new Set([...onSource.keys(), ...onTarget.keys()])].sort();
  return objects.flatMap((object) => {
    const [a, b] = [onSource.get(object), onTarget.get(object)];
    const definition = a ?? b;
    if (!definition || skipped(definition) || isRoleIn(object, ignoredRoles)) return [];
    if (a && b) return diffAspects(a, b);
    // The target may have additional superusers and replication roles.
    if (!a && isOperationalRole(definition)) return [];
    return [`${object}: only on ${a ? 'source' : 'target'}`];
  });
}

const byObject = (definitions: readonly Definition[]): Map<string, Definition> =>
  new Map(definitions.map((d) => [d.object, d]));

const isRoleIn = (object: string, roles: readonly string[]): boolean =>
  roles.some((role) => object === `role ${role}` || object === `role "${role}"`);

const isOperationalRole = ({ object, aspects }: Definition): boolean =>
  object.startsWith('role ') && (aspects['superuser'] === 'yes' || aspects['replication'] === 'yes');

function diffAspects(a: Definition, b: Definition): string[] {
  const names = [...new Set([...Object.keys(a.aspects), ...Object.keys(b.aspects)])].sort();
  return names.flatMap((name) => {
    const [x, y] = [a.aspects[name] ?? null, b.aspects[name] ?? null];
    if (x === y || isExpected(name, a, b)) return [];
    const label = name === '' ? a.object : `${a.object}, ${name}`;
    if ([x, y].some(isHidden)) return [`${label}: differs between source and target`];
    return [`${label}: ${x ?? 'none'} on source, ${y ?? 'none'} on target`];
  });
}

const isHidden = (value: string | null): boolean =>
  value !== null && (value.startsWith(secretPrefix) || value.includes('\n') || value.length > maxShownLength);

/**
 * Returns whether a difference merely results from another one, or from the target's newer extension package.
 */
function isExpected(name: string, a: Definition, b: Definition): boolean {
  if (name === 'column order') {
    const sorted = ({ aspects }: Definition): string => (aspects[name] ?? '').split(', ').sort().join(', ');
    // If the sets of columns differ, the missing column is reported instead of the order.
    return sorted(a) !== sorted(b);
  }
  if (!a.object.startsWith('extension ')) return false;
  if (name === 'default version') return true;
  return name === 'version' && b.aspects['version'] === b.aspects['default version'];
}
