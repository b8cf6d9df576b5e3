import { type ClientBase, DatabaseError } from 'pg';
import { bypassDdlGuard } from '../../server/objects.js';
import { queryValues, scalar } from '../../server/query.js';
import type { Definition, Parsed } from './definition.js';

/*
 * Keeps the schema comparison from reporting definitions that differ only in spelling. PostgreSQL prints
 * views and expressions from parse trees, and the output varies by version (16 omits the table name from view
 * columns). Parsing the output can also yield a different but equivalent tree (IN over varchar, BETWEEN next
 * to AND). When two texts differ, the target therefore parses and prints both, and the results are compared.
 */

/**
 * Returns the keywords that the server quotes in identifiers.
 * https://www.postgresql.org/docs/18/sql-keywords-appendix.html
 */
export const readKeywords = (client: ClientBase): Promise<string[]> =>
  queryValues(client, "SELECT word FROM pg_get_keywords() WHERE catcode <> 'U'");

/** These aspects hold user text that the server never reformats. */
const verbatim = new Set(['comment', 'labels', 'options']);

/** Removes the identifier quotes around `words`, which are keywords in only one of the two versions. */
export function unquoteKeywords(definitions: readonly Definition[], words: readonly string[]): Definition[] {
  const wordSet = new Set(words);
  const unquote = (text: string): string =>
    text.replaceAll(/'[^']*'|"(?:[^"]|"")*"/g, (token) =>
      token.startsWith('"') && wordSet.has(token.slice(1, -1)) ? token.slice(1, -1) : token,
    );
  return definitions.map(({ parent, object, aspects, parsed }) => ({
    parent: parent === null ? null : unquote(parent),
    object: unquote(object),
    aspects: mapAspects(aspects, unquote),
    parsed: parsed && { ...parsed, texts: parsed.texts.map(unquote) },
  }));
}

type Aspects = Definition['aspects'];

const mapAspects = (aspects: Aspects, transform: (text: string) => string): Aspects =>
  Object.fromEntries(
    Object.entries(aspects).map(([name, text]) => [
      name,
      text === null || verbatim.has(name) ? text : transform(text),
    ]),
  );

/**
 * Restores the quotes around `words`. Real keywords do not match, because the server prints them in
 * uppercase.
 */
const requote = (text: string, words: readonly string[]): string =>
  text.replaceAll(/'[^']*'|"(?:[^"]|"")*"|[\w$]+/g, (token) =>
    words.includes(token) ? `"${token}"` : token,
  );

/**
 * Returns `source` with each fragment replaced by the target's spelling if the two are equivalent.
 * @param client a session on the target, in a transaction
 * @param words the keywords that were passed to {@link unquoteKeywords}
 */
export async function respell(
  client: ClientBase,
  source: Definition,
  target: Definition,
  words: readonly string[],
): Promise<Definition> {
  const [from, to] = [source.parsed, target.parsed];
  if (!from || !to || from.kind !== to.kind) return source;
  const normalize = (text: string) =>
    runRoundTrip(client, roundTrips[to.kind](requote(text, words), requote(to.of, words)));
  let { aspects } = source;
  for (const [index, text] of from.texts.entries()) {
    const targetText = to.texts[index];
    if (targetText === undefined || targetText === text) continue;
    const normalized = await normalize(text);
    if (normalized === undefined || normalized !== (await normalize(targetText))) continue;
    aspects = mapAspects(aspects, (whole) => whole.replaceAll(text, () => targetText));
  }
  return { ...source, aspects };
}

/**
 * The statements that parse a text into a temporary object without running it, and the query that prints it
 * again.
 */
interface RoundTrip {
  readonly make: readonly string[];
  readonly read: string;
}

const asView = (query: string): RoundTrip => ({
  make: [`CREATE TEMPORARY VIEW rollgate_text AS ${query}`],
  read: "SELECT pg_get_viewdef('pg_temp.rollgate_text'::regclass)",
});

/** `ROW(…) IS NULL` turns any list of expressions into one valid view column. */
const roundTrips: Readonly<Record<Parsed['kind'], (text: string, context: string) => RoundTrip>> = {
  query: asView,
  expression: (text, context) =>
    asView(`SELECT ROW(${text}) IS NULL AS x ${context === '' ? '' : `FROM ${context}`}`),
  routine: (text, context) => ({
    make: [`CREATE ${context} pg_temp.${text}`],
    read: 'SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = pg_my_temp_schema()',
  }),
  rule: (text, context) => ({
    make: [
      `CREATE TEMPORARY TABLE rollgate_text (LIKE ${context})`,
      `CREATE RULE r ${text.replace(` TO ${context}`, ' TO pg_temp.rollgate_text')}`,
    ],
    read: "SELECT pg_get_ruledef(oid) FROM pg_rewrite WHERE ev_class = 'pg_temp.rollgate_text'::regclass",
  }),
  locale: (text) => ({
    make: [`CREATE COLLATION pg_temp.rollgate_text (provider = icu, locale = ${text})`],
    read: `SELECT coalesce(to_jsonb(l) ->> 'colllocale', to_jsonb(l) ->> 'colliculocale')
             FROM pg_collation l WHERE collnamespace = pg_my_temp_schema()`,
  }),
};

/**
 * The SQLSTATE classes caused by the text, not by a server failure.
 * https://www.postgresql.org/docs/18/errcodes-appendix.html
 */
const invalidTextClasses = /^(?:0A|22|23|3F|42)/;

/**
 * Returns a text as the server prints it, or `undefined` if the server rejects it, for example because it
 * refers to a missing object. Runs in the caller's transaction.
 */
async function runRoundTrip(client: ClientBase, { make, read }: RoundTrip): Promise<string | undefined> {
  // Neither the user's event triggers nor those with which rollgate blocks DDL may interfere.
  await client.query(`SAVEPOINT text; SET LOCAL session_replication_role = replica; ${bypassDdlGuard}`);
  try {
    // The extended protocol rejects text with more than one statement. `@types/pg` omits this option.
    const extended = { queryMode: 'extended' };
    for (const statement of make) await client.query({ text: statement, ...extended });
    return await scalar<string>(client, read);
  } catch (error) {
    if (error instanceof DatabaseError && invalidTextClasses.test(error.code ?? '')) return undefined;
    throw error;
  } finally {
    await client.query('ROLLBACK TO text; RELEASE text');
  }
}
