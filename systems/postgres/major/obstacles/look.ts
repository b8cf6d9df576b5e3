import type { ClientBase } from 'pg';
import { type ClusterSpec, messageOf, type Obstacle, type Pair, type Side } from '../../../../core/index.js';
import { sideName } from '../../../../core/kinds/major-upgrade/words.js';
import { primaryOf } from '../../server/primary.js';
import { columnOf, queryRow, queryRows, sqlState } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';

/** One side as it is looked at: a session on its primary, and what every question needs to know of it. */
export interface Look {
  readonly side: Side;
  readonly cluster: ClusterSpec;
  /** Id of the primary. */
  readonly node: string;
  readonly client: ClientBase;
  /** As the server reports it, e.g. `17.10`. */
  readonly version: string;
  /** `server_version_num`, e.g. 170010. */
  readonly versionNumber: number;
  readonly superuser: boolean;
}

/** Where a look was had, in words; both sides may use the same node ids. */
export const placeOf = ({ side, node }: Pick<Look, 'side' | 'node'>): string =>
  `the ${sideName(side)} (${node})`;

export const majorOf = (look: Pick<Look, 'versionNumber'>): number => Math.floor(look.versionNumber / 10_000);

/** A question and the obstacles that its answer makes. */
export interface Question {
  /** Completes "could not check … on the source", for example "the replica identities". */
  readonly what: string;
  ask(): Promise<readonly Obstacle[]>;
}

/** The obstacle that rows make; the first of them is the example in its remedy. */
type ObstacleOf<T> = (first: T, all: readonly T[]) => Omit<Obstacle, 'node'>;

/** Builds a check that reports one blocker if `find` returns any items. */
export const questionFrom = <T>(
  look: Look,
  what: string,
  find: () => readonly T[] | Promise<readonly T[]>,
  obstacle: ObstacleOf<T>,
): Question => ({ what, ask: async () => obstaclesFrom(look, await find(), obstacle) });

/** A question that a statement answers: its rows are in the way. */
export const rowsInTheWay = <T extends object>(
  look: Look,
  what: string,
  statement: string,
  obstacle: ObstacleOf<T>,
  values?: readonly unknown[],
): Question => questionFrom(look, what, () => queryRows<T>(look.client, statement, values), obstacle);

/** The same for a statement that gives names. */
export const namesInTheWay = (
  look: Look,
  what: string,
  statement: string,
  obstacle: ObstacleOf<string>,
  values?: readonly unknown[],
): Question => questionFrom(look, what, () => columnOf<string>(look.client, statement, values), obstacle);

export function obstaclesFrom<T>(
  { node }: Pick<Look, 'node'>,
  rows: readonly T[],
  obstacle: ObstacleOf<T>,
): Obstacle[] {
  const [first] = rows;
  return first === undefined ? [] : obstacleOn({ node }, obstacle(first, rows));
}

/** Returns the result of a check that has found one blocker on a node. */
export function obstacleOn({ node }: Pick<Look, 'node'>, obstacle: Omit<Obstacle, 'node'>): Obstacle[] {
  return [{ node, ...obstacle }];
}

/**
 * Ask one after the other. What a server answers with an error is an obstacle of its own: nothing is known then, and
 * a migration must not begin on a guess. A lost session is not an answer.
 * @throws whatever is no answer of the server
 */
export async function askAll(look: Look, questions: readonly Question[]): Promise<Obstacle[]> {
  const found: Obstacle[] = [];
  for (const { what, ask } of questions) {
    try {
      found.push(...(await ask()));
    } catch (error) {
      if (!isAnswer(error)) throw error;
      found.push({
        code: 'PG_UNKNOWN',
        node: look.node,
        message: `could not check ${what} on ${placeOf(look)}: ${messageOf(error)}`,
        remedy: 'Fix the reported error and try again. The upgrade cannot proceed until this check succeeds.',
      });
    }
  }
  return found;
}

/**
 * An error that the server has raised about the statement; class 08 and 57P are about the session instead.
 * https://www.postgresql.org/docs/18/errcodes-appendix.html
 */
function isAnswer(error: unknown): boolean {
  const code = sqlState(error);
  return /^[0-9A-Z]{5}$/.test(code) && !/^(08|57P)/.test(code);
}

/** How long a question waits for a lock of the user, e.g. for the size of a table that is being altered, ms. */
const lockTimeoutMs = 2000;

/** Look at the primary of a side, in a session of its own, so that its settings end with it. */
export async function withLook<T>(
  sessions: Sessions,
  side: Side,
  cluster: ClusterSpec,
  body: (look: Look) => Promise<T>,
): Promise<T> {
  const { node, on } = await primaryOf(sessions, cluster);
  return on(
    async (client) => {
      // Names are shown with their schema, and quoted alike, whatever the server or role has set.
      await client.query(`SET search_path = pg_catalog, pg_temp; SET quote_all_identifiers = off;
        SET default_transaction_read_only = on; SET lock_timeout = ${lockTimeoutMs}`);
      // The planner overestimates recursive catalog queries, so JIT compilation takes far longer than they do.
      // Unsupported versions lack the setting, and must still reach the version check.
      await client.query("SELECT set_config(name, 'off', false) FROM pg_settings WHERE name = 'jit'");
      return body({ side, cluster, node, client, ...(await serverOf(client)) });
    },
    { fresh: true, statementTimeoutMs: 30_000 },
  );
}

const serverOf = (client: ClientBase): Promise<Pick<Look, 'version' | 'versionNumber' | 'superuser'>> =>
  queryRow(
    client,
    `SELECT split_part(current_setting('server_version'), ' ', 1) AS version,
            current_setting('server_version_num')::int AS "versionNumber",
            (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) AS superuser`,
  );

/** Opens an inspection session on the primary of each cluster. */
export const withLooks = <T>(
  sessions: Sessions,
  pair: Pair,
  body: (source: Look, destination: Look) => Promise<T>,
): Promise<T> =>
  withLook(sessions, 'source', pair.source, (source) =>
    withLook(sessions, 'destination', pair.destination, (destination) => body(source, destination)),
  );
