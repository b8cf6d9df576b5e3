import { isUtf8 } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import type { ClientBase } from 'pg';
import type { EffectContext, MigrationFacet } from '../../../../core/index.js';
import type { Server } from '../../server/primary.js';
import { columnOf, majorVersion, queryRows } from '../../server/query.js';
import { type Sessions, settingsOf } from '../../server/sessions.js';
import { isForRewind } from '../cutover/clients.js';
import { beginSnapshot } from '../held-snapshot.js';
import { unforcedTables } from '../row-security.js';
import { pairPrimaries } from '../servers.js';
import { databaseFamilies } from './database-objects.js';
import { type Definition, type Family, hidden } from './definition.js';
import { forcedRowSecurity, relationFamilies } from './relations.js';
import { keywords, respelled, unquoted } from './spelling.js';

const families: readonly Family[] = [...relationFamilies, ...databaseFamilies];

/**
 * Compare what is defined on both sides, by their catalogs: everything that `pg_dump` and `pg_dumpall` write, but not
 * rows, values of sequences and who may log in. Not compared either: security labels, large objects, subscriptions
 * and prepared transactions, which are refused, changed privileges on PostgreSQL's own objects and on parts of
 * extensions. Texts are PostgreSQL's own (`pg_get_…def`); `spelling.ts` says when two of them are the same.
 */
export function createCompareDefinitions(sessions: Sessions): MigrationFacet['compareDefinitions'] {
  return async (pair, ctx) => {
    const { source, destination } = await pairPrimaries(sessions, pair);
    const lower = Math.min(await source.on(majorVersion), await destination.on(majorVersion));
    const read = async (server: Server): Promise<Definition[]> => {
      ctx.signal.throwIfAborted();
      const found = await definitionsOf(server, lower);
      ctx.heartbeat();
      return found;
    };
    const own = [
      settingsOf(pair.source).user,
      settingsOf(pair.destination).user,
      ...(await destination.on(rewindRoles)),
    ];
    const [here, there] = [await source.on(keywords), await destination.on(keywords)];
    const unshared = [...here, ...there].filter((word) => here.includes(word) !== there.includes(word));
    const [a, b] = [unquoted(await read(source), unshared), unquoted(await read(destination), unshared)];
    return differences(await spelledAlike(destination, a, b, unshared, ctx), b, own);
  };
}

/** By which the destination makes replicas of former primaries. */
const rewindRoles = (client: ClientBase): Promise<string[]> =>
  columnOf(client, `SELECT r.rolname::text FROM pg_roles r WHERE ${isForRewind}`);

/** SQL: every setting that shows in the text of a default or a view. JIT is off because it slows catalog queries. */
const pinned = `
  SET LOCAL search_path = ''; SET LOCAL quote_all_identifiers = off; SET LOCAL DateStyle = ISO;
  SET LOCAL IntervalStyle = postgres; SET LOCAL TimeZone = 'UTC'; SET LOCAL extra_float_digits = 1;
  SET LOCAL bytea_output = hex; SET LOCAL standard_conforming_strings = on; SET LOCAL jit = off`;

/** The definitions of the source in the words of the destination, where they mean the same. Nothing stays there. */
const spelledAlike = (
  destination: Server,
  ofSource: readonly Definition[],
  ofDestination: readonly Definition[],
  words: readonly string[],
  ctx: EffectContext,
): Promise<Definition[]> =>
  destination.on(
    async (client) => {
      const there = byObject(ofDestination);
      const found: Definition[] = [];
      for (const own of ofSource) {
        const other = there.get(own.object);
        if (!other || isDeepStrictEqual(own.parsed?.texts, other.parsed?.texts)) {
          found.push(own);
          continue;
        }
        ctx.signal.throwIfAborted();
        await client.query(`BEGIN READ WRITE; ${pinned}`);
        found.push(await respelled(client, own, other, words));
        await client.query('ROLLBACK');
        ctx.heartbeat();
      }
      return found;
    },
    { statementTimeoutMs: 120_000 },
  );

/** Of one moment. */
const definitionsOf = (server: Server, lower: number): Promise<Definition[]> =>
  server.on(
    async (client) => {
      await client.query(`${beginSnapshot}; ${pinned}`);
      const own = await majorVersion(client);
      const found: Definition[] = [];
      for (const family of families) {
        found.push(...(await queryRows<Definition>(client, family({ own, lower }))));
      }
      // As long as the side is closed; it comes back with its clients.
      const unforced = new Set((await unforcedTables(client)).map((table) => `table ${table}`));
      await client.query('COMMIT');
      return found.map((d) =>
        unforced.has(d.object) ? { ...d, aspects: { ...d.aspects, [forcedRowSecurity]: 'yes' } } : d,
      );
    },
    { statementTimeoutMs: 120_000 },
  );

/** What is defined by texts that are no UTF-8, as a database of SQL_ASCII may have them. Ours are read as UTF-8. */
export async function notUtf8(client: ClientBase): Promise<string[]> {
  const own = await majorVersion(client);
  const found: string[] = [];
  for (const family of families) {
    const { rows } = await client.query<{ object: Buffer; text: Buffer }>(
      `SELECT convert_to(d.object, 'SQL_ASCII') AS object, convert_to(d.aspects::text, 'SQL_ASCII') AS text
         FROM (${family({ own, lower: own })}) d`,
    );
    found.push(...rows.filter((d) => !isUtf8(d.object) || !isUtf8(d.text)).map((d) => d.object.toString()));
  }
  return found;
}

/** Above it, or over several lines, a text is not shown: only that it is not the same. */
const longest = 100;

/**
 * One sentence for each difference, in the order of the objects' names. Of a table that is on one side only its
 * columns are not reported.
 * @param own roles that rollgate connects as, which each side has for itself
 */
export function differences(
  source: readonly Definition[],
  destination: readonly Definition[],
  own: readonly string[],
): string[] {
  const [here, there] = [byObject(source), byObject(destination)];
  const oneSided = (object: string): boolean => here.has(object) !== there.has(object);
  const skipped = (definition: Definition): boolean =>
    definition.parent !== null && (oneSided(definition.parent) || isOwn(definition.parent, own));
  const objects = [...new Set([...here.keys(), ...there.keys()])].sort();
  return objects.flatMap((object) => {
    const [a, b] = [here.get(object), there.get(object)];
    const some = a ?? b;
    if (!some || skipped(some) || isOwn(object, own)) return [];
    if (a && b) return changes(a, b);
    // A server has roles of its own for its standbys and its superusers.
    if (!a && isServersOwn(some)) return [];
    return [
      `${object}: only on ${a ? 'source' : 'target'}${isRole(some) ? missingRole(a !== undefined) : ''}`,
    ];
  });
}

const isRole = ({ object, parent }: Definition): boolean => parent === null && object.startsWith('role ');

/** Roles are seen by no guard and carried by no stream, so they alone change in mid-migration as a matter of course. */
const missingRole = (onSource: boolean): string =>
  ` (drop the role, or run CREATE ROLE … NOLOGIN on the ${onSource ? 'target' : 'source'}; rollgate enables the login when that cluster becomes active)`;

const otherPassword =
  ' (on the cluster with the old password, run ALTER ROLE … PASSWORD with the value of pg_authid.rolpassword from the other cluster)';

const byObject = (definitions: readonly Definition[]): Map<string, Definition> =>
  new Map(definitions.map((d) => [d.object, d]));

const isOwn = (object: string, own: readonly string[]): boolean =>
  own.some((role) => object === `role ${role}` || object === `role "${role}"`);

const isServersOwn = ({ object, aspects }: Definition): boolean =>
  object.startsWith('role ') && (aspects['superuser'] === 'yes' || aspects['replication'] === 'yes');

function changes(a: Definition, b: Definition): string[] {
  const names = [...new Set([...Object.keys(a.aspects), ...Object.keys(b.aspects)])].sort();
  return names.flatMap((name) => {
    const [x, y] = [a.aspects[name] ?? null, b.aspects[name] ?? null];
    if (x === y || isExpected(name, a, b)) return [];
    const what = name === '' ? a.object : `${a.object}, ${name}`;
    if ([x, y].some(isUnshown)) {
      const hint = isRole(a) && name === 'password' ? otherPassword : '';
      return [`${what}: differs between source and target${hint}`];
    }
    return [`${what}: ${x ?? 'none'} on source, ${y ?? 'none'} on target`];
  });
}

const isUnshown = (value: string | null): boolean =>
  value !== null && (value.startsWith(hidden) || value.includes('\n') || value.length > longest);

/** What follows from another difference, or from the other version of the packages. */
function isExpected(name: string, a: Definition, b: Definition): boolean {
  if (name === 'column order') {
    const sorted = ({ aspects }: Definition): string => (aspects[name] ?? '').split(', ').sort().join(', ');
    return sorted(a) !== sorted(b);
  }
  if (!a.object.startsWith('extension ')) return false;
  return (
    name === 'default version' ||
    (name === 'version' && b.aspects['version'] === b.aspects['default version'])
  );
}
