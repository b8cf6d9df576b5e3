import { type ClientBase, DatabaseError } from 'pg';
import { passGuard } from '../../server/objects.js';
import { columnOf, scalar } from '../../server/query.js';
import type { Definition, Parsed } from './definition.js';

/*
 * A server keeps views and expressions as trees, and writes their text anew. Versions do that in different ways (since 16
 * columns of a view stand without their table), and a text that is read again may give another tree of the same meaning
 * (IN over varchar, BETWEEN beside AND). So where two texts differ the destination reads both, and writes both.
 */

/** Words that this server quotes as names: https://www.postgresql.org/docs/18/sql-keywords-appendix.html */
export const keywords = (client: ClientBase): Promise<string[]> =>
  columnOf(client, "SELECT word FROM pg_get_keywords() WHERE catcode <> 'U'");

/** Aspects that are the user's own text, which no server writes anew. */
const verbatim = new Set(['comment', 'labels', 'options']);

/** Without the quotes around `words`, which the other side does not take for keywords. */
export function unquoted(definitions: readonly Definition[], words: readonly string[]): Definition[] {
  const known = new Set(words);
  const plain = (text: string): string =>
    text.replaceAll(/'[^']*'|"(?:[^"]|"")*"/g, (token) =>
      token.startsWith('"') && known.has(token.slice(1, -1)) ? token.slice(1, -1) : token,
    );
  return definitions.map(({ parent, object, aspects, parsed }) => ({
    parent: parent === null ? null : plain(parent),
    object: plain(object),
    aspects: changed(aspects, plain),
    parsed: parsed && { ...parsed, texts: parsed.texts.map(plain) },
  }));
}

const changed = (aspects: Definition['aspects'], by: (text: string) => string): Definition['aspects'] =>
  Object.fromEntries(
    Object.entries(aspects).map(([name, text]) => [
      name,
      text === null || verbatim.has(name) ? text : by(text),
    ]),
  );

/** With these quotes again. What a server means as a keyword it writes in capitals. */
const quoted = (text: string, words: readonly string[]): string =>
  text.replaceAll(/'[^']*'|"(?:[^"]|"")*"|[\w$]+/g, (token) =>
    words.includes(token) ? `"${token}"` : token,
  );

/**
 * A definition of the source, with each text that means the same as the destination's written like that one.
 * @param words by which both are {@link unquoted}
 */
export async function respelled(
  client: ClientBase,
  own: Definition,
  other: Definition,
  words: readonly string[],
): Promise<Definition> {
  const [here, there] = [own.parsed, other.parsed];
  if (!here || !there || here.kind !== there.kind) return own;
  const anew = (text: string) =>
    written(client, ways[there.kind](quoted(text, words), quoted(there.of, words)));
  let { aspects } = own;
  for (const [index, text] of here.texts.entries()) {
    const wanted = there.texts[index];
    if (wanted === undefined || wanted === text) continue;
    const read = await anew(text);
    if (read === undefined || read !== (await anew(wanted))) continue;
    aspects = changed(aspects, (whole) => whole.replaceAll(text, () => wanted));
  }
  return { ...own, aspects };
}

/** By what a text is read without being run, and written again. */
interface Way {
  readonly make: readonly string[];
  readonly read: string;
}

const asView = (query: string): Way => ({
  make: [`CREATE TEMPORARY VIEW rollgate_text AS ${query}`],
  read: "SELECT pg_get_viewdef('pg_temp.rollgate_text'::regclass)",
});

const ways: Readonly<Record<Parsed['kind'], (text: string, of: string) => Way>> = {
  query: asView,
  expression: (text, of) => asView(`SELECT ROW(${text}) IS NULL AS x ${of === '' ? '' : `FROM ${of}`}`),
  routine: (text, of) => ({
    make: [`CREATE ${of} pg_temp.${text}`],
    read: 'SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = pg_my_temp_schema()',
  }),
  rule: (text, of) => ({
    make: [
      `CREATE TEMPORARY TABLE rollgate_text (LIKE ${of})`,
      `CREATE RULE r ${text.replace(` TO ${of}`, ' TO pg_temp.rollgate_text')}`,
    ],
    read: "SELECT pg_get_ruledef(oid) FROM pg_rewrite WHERE ev_class = 'pg_temp.rollgate_text'::regclass",
  }),
  locale: (text) => ({
    make: [`CREATE COLLATION pg_temp.rollgate_text (provider = icu, locale = ${text})`],
    read: `SELECT coalesce(to_jsonb(l) ->> 'colllocale', to_jsonb(l) ->> 'colliculocale')
             FROM pg_collation l WHERE collnamespace = pg_my_temp_schema()`,
  }),
};

/** Errors about a text, not about the server: https://www.postgresql.org/docs/18/errcodes-appendix.html */
const aboutTheText = /^(?:0A|22|23|3F|42)/;

/** `undefined`: it means nothing there, e.g. because it names what is not there. In the transaction of the caller. */
async function written(client: ClientBase, { make, read }: Way): Promise<string | undefined> {
  await client.query(`SAVEPOINT text; SET LOCAL session_replication_role = replica; ${passGuard}`);
  try {
    // The extended protocol rejects text with more than one statement. `@types/pg` omits this option.
    const extended = { queryMode: 'extended' };
    for (const one of make) await client.query({ text: one, ...extended });
    return await scalar<string>(client, read);
  } catch (error) {
    if (error instanceof DatabaseError && aboutTheText.test(error.code ?? '')) return undefined;
    throw error;
  } finally {
    await client.query('ROLLBACK TO text; RELEASE text');
  }
}
