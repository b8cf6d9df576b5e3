import { type Client, type ClientBase, DatabaseError } from 'pg';
import { type EffectContext, type Pair, RollgateError } from '../../../core/index.js';
import { passGuard } from '../server/objects.js';
import { primaryOf } from '../server/primary.js';
import { finds } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { ddlGuard, inTurn, readFact, writeFact } from './bookkeeping.js';
import { dropCopiers } from './copier.js';
import { analyzedFact } from './copy-lane.js';
import { fenceIdleDatabase } from './cutover/database-fence.js';
import { requireExport } from './export.js';
import { longSession } from './long-session.js';
import { refuseCodeOfOthers } from './obstacles/code.js';
import { requireEmpty } from './obstacles/destination.js';
import { refuseOrphans } from './obstacles/foreign-keys.js';
import { dumpSchema, type DumpSection } from './pg-dump.js';
import { limitConnections } from './role-settings.js';
import { copyRoles } from './roles.js';
import { unforce } from './row-security.js';

/** Facts on the destination: the definitions are there; what is still to be run after the rows, and what of it has been. */
export const preData = 'pre-data';
export const postData = 'post-data';

/** Triggers of the user on DDL are not for ours; the setting is there since 17. */
const settings = { event_triggers: 'off' };

/**
 * Everything that is to be there before the rows, in one transaction. What comes after them is read at the same
 * snapshot and kept, so that it is one schema, and the source is not asked again.
 * @throws MIGRATION_RESTART when the source does not hold the export; SYSTEM_REFUSED
 */
export async function createSchema(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  const destination = await primaryOf(sessions, pair.destination);
  if (await destination.on(isMade)) {
    // For an export that is made anew: no guard sees a change of a role. What else is defined stays as it was, and is
    // compared before the cutover.
    await copyRoles(sessions, pair, ctx);
    return;
  }

  const source = await primaryOf(sessions, pair.source);
  const { snapshot } = await requireExport(source);
  await refuseCodeOfOthers(sessions, pair.source);
  await refuseOrphans(sessions, pair.source, ctx);
  const dump = async (section: DumpSection): Promise<SchemaStatement[]> =>
    schemaStatements(await dumpSchema(sessions, { source, destination }, snapshot.id, section, ctx)).flatMap(
      withoutColumnVersion,
    );
  // Each new database has it, and a dump does not say where it was dropped.
  const hasPublic = await source.on((client) =>
    finds(client, "SELECT FROM pg_namespace WHERE nspname = 'public'"),
  );
  const [definitions, rest] = [await dump('pre-data'), await dump('post-data')];
  const before = [...definitions, ...rest.filter(asksEveryRow)];
  const after = rest.filter((statement) => !asksEveryRow(statement));
  await copyRoles(sessions, pair, ctx);

  const progress = { statement: 0, of: before.length };
  const session = { name: 'schema', settings, progress: () => ({ ...progress }) };
  await longSession(destination, ctx, session, (client) =>
    inTurn(client, async () => {
      if (await isMade(client)) return;
      await requireEmpty({ client, cluster: pair.destination, node: destination.node });
      if (!hasPublic) await client.query('DROP SCHEMA IF EXISTS public');
      for (const statement of before.filter(isUsers)) {
        await apply(client, statement, destination.node);
        progress.statement += 1;
      }
      await unforce(client);
      await fenceIdleDatabase(client, pair.destination);
      await writeFact(client, preData, { at: new Date().toISOString() });
      await writeFact(client, postData, after.filter(isUsers));
    }),
  );
}

/**
 * Since the minor releases of November 2026 a server keeps `pg_attver` among the options of each column, for itself. An
 * earlier pg_dump takes it for the user's, and an earlier server refuses it. https://www.postgresql.org/docs/15/catalog-pg-attribute.html
 */
export function withoutColumnVersion(statement: SchemaStatement): SchemaStatement[] {
  const [, head, list = ''] = /^(ALTER .* ALTER COLUMN .* SET) \(([^()"']*)\)$/s.exec(statement.sql) ?? [];
  if (head === undefined) return [statement];
  const kept = list.split(', ').filter((option) => !option.startsWith('pg_attver='));
  return kept.length === 0 ? [] : [{ ...statement, sql: `${head} (${kept.join(', ')})` }];
}

/** Making such a check runs it for every row, by our rights: so it is made while there are no rows. */
const asksEveryRow = ({ entry = '', sql }: SchemaStatement): boolean =>
  entry.startsWith('CHECK CONSTRAINT ') && !/ NOT VALID;?$/.test(sql);

/** Everything of the user's on the destination is of ours from then on. */
export const isMade = async (client: ClientBase): Promise<boolean> =>
  (await readFact(client, preData)) !== undefined;

/** Statement by statement, each in one transaction with the record that it has been run; then statistics. */
export async function finishSchema(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  const destination = await primaryOf(sessions, pair.destination);
  const { node } = destination;
  const progress = { statement: 0, of: 0, entry: '' };
  const session = { name: 'schema', settings, progress: () => ({ ...progress }) };
  await longSession(destination, ctx, session, async (client) => {
    await dropCopiers(client);
    const statements = await readFact<SchemaStatement[]>(client, postData);
    if (!statements) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `cannot build indexes and constraints on ${node}: the schema has not been copied`,
        'Roll back and start the upgrade again.',
      );
    }
    progress.of = statements.length;
    for (const [index, statement] of statements.entries()) {
      progress.statement = index + 1;
      progress.entry = statement.entry ?? '';
      if (statement.setsUp) await apply(client, statement, node);
      else await once(client, `${postData}/${index}`, () => apply(client, statement, node));
    }
    await limitConnections(client);
    if ((await readFact(client, analyzedFact)) !== undefined) return;
    progress.entry = 'ANALYZE';
    await client.query('ANALYZE');
    await writeFact(client, analyzedFact, { at: new Date().toISOString() });
  });
}

/** Another attempt that is still at it is waited for, and has then done it. */
const once = (client: Client, fact: string, effect: () => Promise<void>): Promise<void> =>
  inTurn(client, async () => {
    if ((await readFact(client, fact)) !== undefined) return;
    // Before 17 our own session cannot switch event triggers off.
    await client.query(passGuard);
    await effect();
    await writeFact(client, fact, { at: new Date().toISOString() });
  });

async function apply(client: Client, { sql, entry }: SchemaStatement, node: string): Promise<void> {
  try {
    await client.query(sql);
  } catch (error) {
    // Class 08 and 57: the server, not the statement.
    if (!(error instanceof DatabaseError) || /^(?:08|57)/.test(error.code ?? '')) throw error;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not restore ${entry ?? sql.slice(0, 80)} on ${node}: ${error.message}`,
      'If the target is missing an extension, a tablespace or disk space, fix that and retry. Otherwise, roll back, change the object on the source, and start the upgrade again.',
      { cause: error },
    );
  }
}

/** The guard is ours, and watches the source alone. */
const isUsers = ({ entry, setsUp }: SchemaStatement): boolean =>
  setsUp || !/^(?:COMMENT )?EVENT TRIGGER /.test(entry ?? '') || !(entry ?? '').includes(` ${ddlGuard}`);

/** One statement of a schema dump, with the entry of the dump that it belongs to. */
interface SchemaStatement {
  readonly sql: string;
  /** E.g. `INDEX orders_pkey (public)`; absent before the first entry. */
  readonly entry?: string;
  /** It sets the session up for what follows, so it runs each time, outside of any transaction. */
  readonly setsUp: boolean;
}

/**
 * The statements of a plain dump as pg_dump writes it, in order, without psql's own commands (`\restrict`).
 * Ends of statements are found as psql finds them: a semicolon outside of quotes, comments, parentheses and the bodies
 * of functions in standard SQL (BEGIN ATOMIC).
 * https://www.postgresql.org/docs/17/sql-syntax-lexical.html
 * @throws SyntaxError when the text ends inside of a statement
 */
export function schemaStatements(dump: string): SchemaStatement[] {
  const statements: SchemaStatement[] = [];
  let entry: string | undefined;
  let start: number | undefined;
  let words: string[] = [];
  let parentheses = 0;
  let blocks = 0;
  let last = '';

  for (const token of tokens(dump)) {
    if (token.kind === 'comment') {
      if (start === undefined) entry = entryOf(token.text) ?? entry;
      continue;
    }
    if (token.kind === 'end' && parentheses === 0 && blocks === 0) {
      if (start !== undefined) {
        const sql = dump.slice(start, token.at).trim();
        statements.push({ sql, ...(entry !== undefined && { entry }), setsUp: setsUp(sql) });
      }
      start = undefined;
      words = [];
      continue;
    }
    start ??= token.at;
    if (token.kind === 'open') parentheses += 1;
    if (token.kind === 'close') parentheses -= 1;
    if (token.kind !== 'word' || parentheses > 0) continue;
    const word = token.text.toLowerCase();
    if (words.length < 4) words.push(word);
    if (!makesRoutine(words)) continue;
    // As names `begin` and `atomic` need no quotes; the others do.
    if (word === 'atomic' && last === 'begin' && blocks === 0) blocks = 1;
    last = word;
    if (word === 'case' && blocks > 0) blocks += 1;
    if (word === 'end' && blocks > 0) blocks -= 1;
  }
  if (start !== undefined) {
    throw new SyntaxError(`unterminated statement in the schema dump: ${dump.slice(start, start + 80)}`);
  }
  return statements;
}

const setsUp = (sql: string): boolean => /^(?:SET\s|SELECT\s+pg_catalog\.set_config\s*\()/i.test(sql);

const makesRoutine = (words: readonly string[]): boolean =>
  /^create (?:or replace )?(?:function|procedure)\b/.test(words.join(' '));

/** pg_dump puts this before each entry; names in it have no line ends. */
function entryOf(comment: string): string | undefined {
  const match = /^-- (?:Data for )?Name: (.*); Type: ([^;]*); Schema: (.*); Owner: /.exec(comment);
  if (!match) return undefined;
  const [, name = '', type = '', schema = ''] = match;
  return schema === '-' ? `${type} ${name}` : `${type} ${name} (${schema})`;
}

interface Token {
  readonly kind: 'comment' | 'end' | 'open' | 'close' | 'word' | 'other';
  readonly at: number;
  readonly text: string;
}

/** In the order in which they must be tried. A dump has standard_conforming_strings on. */
const lexicon: readonly (readonly [Token['kind'] | 'skip', RegExp])[] = [
  ['skip', /\s+/y],
  // A command of psql, at the beginning of a line only.
  ['skip', /(?<=^|\n)\\[^\n]*/y],
  ['comment', /--[^\n]*/y],
  ['other', /[eE]'(?:[^'\\]|''|\\[\s\S])*'/y],
  ['other', /(?:[nNbBxX]|[uU]&)?'(?:[^']|'')*'/y],
  ['other', /(?:[uU]&)?"(?:[^"]|"")*"/y],
  ['other', /\$([A-Za-z_\u0080-\uffff][A-Za-z_0-9\u0080-\uffff]*)?\$[\s\S]*?\$\1\$/y],
  ['word', /[A-Za-z_\u0080-\uffff][A-Za-z_0-9$\u0080-\uffff]*/y],
  // So that a parameter ($1) or a number is not taken for the beginning of something else.
  ['other', /[0-9$][A-Za-z_0-9$.]*/y],
  ['end', /;/y],
  ['open', /\(/y],
  ['close', /\)/y],
];

function* tokens(text: string): Generator<Token> {
  let at = 0;
  while (at < text.length) {
    if (text.startsWith('/*', at)) {
      at = endOfBlockComment(text, at);
      continue;
    }
    const [kind, length] = match(text, at);
    if (kind !== 'skip') yield { kind, at, text: text.slice(at, at + length) };
    at += length;
  }
}

function match(text: string, at: number): readonly [Token['kind'] | 'skip', number] {
  for (const [kind, pattern] of lexicon) {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    if (found) return [kind, found[0].length];
  }
  const character = text[at] ?? '';
  if (`'"`.includes(character)) {
    throw new SyntaxError(`unterminated quoted string in the schema dump: ${text.slice(at, at + 80)}`);
  }
  return ['other', 1];
}

/** They nest, other than those of C. */
function endOfBlockComment(text: string, from: number): number {
  const edge = /\/\*|\*\//g;
  edge.lastIndex = from;
  for (let depth = 0; ;) {
    const found = edge.exec(text);
    if (!found)
      throw new SyntaxError(`unterminated comment in the schema dump: ${text.slice(from, from + 80)}`);
    depth += found[0] === '/*' ? 1 : -1;
    if (depth === 0) return edge.lastIndex;
  }
}
