import { type ClientBase, escapeLiteral, type QueryResult, type QueryResultRow } from 'pg';
import { RollgateError } from '../../../../core/index.js';
import { errorCode } from '../../../util/errors.js';
import { poll, type PollContext, type PollOptions } from '../../../util/poll.js';

export async function transaction<T>(client: ClientBase, body: () => Promise<T>): Promise<T> {
  await client.query('BEGIN');
  try {
    const result = await body();
    await client.query('COMMIT');
    return result;
  } catch (error) {
    // An unresponsive server would not answer ROLLBACK either. Closing the session aborts the transaction.
    if (!isQueryTimeout(error)) await client.query('ROLLBACK').catch(() => undefined);
    throw error;
  }
}

export const queryRows = async <T extends QueryResultRow>(
  client: ClientBase,
  statement: string,
  values: readonly unknown[] = [],
): Promise<T[]> => (await client.query<T>(statement, [...values])).rows;

/** Runs several statements in one round trip. The driver then returns an array, which its types do not declare. */
export const queryAll = async <T extends QueryResultRow>(
  client: ClientBase,
  script: string,
): Promise<QueryResult<T>[]> => [await client.query<T>(script)].flat();

export async function queryRow<T extends QueryResultRow>(
  client: ClientBase,
  statement: string,
  values?: readonly unknown[],
): Promise<T> {
  const [row] = await queryRows<T>(client, statement, values);
  if (!row) throw new Error(`the server returned no row for this query: ${statement}`);
  return row;
}

export async function queryValues<T>(
  client: ClientBase,
  statement: string,
  values: readonly unknown[] = [],
): Promise<T[]> {
  const { rows } = await client.query<[T]>({ text: statement, values: [...values], rowMode: 'array' });
  return rows.map(([value]) => value);
}

export const scalar = async <T>(
  client: ClientBase,
  statement: string,
  values?: readonly unknown[],
): Promise<T | undefined> => (await queryValues<T>(client, statement, values))[0];

export const majorVersion = async (client: ClientBase): Promise<number> =>
  (await scalar<number>(client, "SELECT current_setting('server_version_num')::int / 10000")) ?? 0;

/** Whether the statement returns or changes at least one row. */
export const yieldsRows = async (
  client: ClientBase,
  statement: string,
  values: readonly unknown[] = [],
): Promise<boolean> => ((await client.query(statement, [...values])).rowCount ?? 0) > 0;

export const relationExists = (client: ClientBase, name: string): Promise<boolean> =>
  yieldsRows(client, 'SELECT WHERE to_regclass($1) IS NOT NULL', [name]);

export const currentSettings = (client: ClientBase, ...names: readonly string[]): Promise<string[]> =>
  queryValues(client, 'SELECT current_setting(name) FROM unnest($1::text[]) name', [names]);

export const pollUntilEmpty = <T>(
  query: () => Promise<T[]>,
  options: PollOptions,
  ctx: PollContext,
): Promise<T[]> => poll(query, (rows) => rows.length === 0, options, ctx);

export const nullableLiteral = (text: string | null): string =>
  text === null ? 'NULL' : escapeLiteral(text);

export const currentDatabaseOid = '(SELECT oid FROM pg_database WHERE datname = current_database())';

/** Whether the client's `query_timeout` expired. The statement may still be running, so the session is unusable. */
export const isQueryTimeout = (error: unknown): boolean =>
  error instanceof Error && error.message === 'Query read timeout';

/**
 * Whether a notice reports a canceled wait for synchronous standbys, after which the commit may exist only on
 * the primary. The routine identifies it, because its text is localized and it has no SQLSTATE of its own.
 */
export const isCanceledSyncWait = (notice: { readonly routine?: string | undefined }): boolean =>
  notice.routine === 'SyncRepWaitForLSN';

/** https://www.postgresql.org/docs/17/errcodes-appendix.html */
export const sqlState = (error: unknown): string => errorCode(error) ?? '';

const sqlStates = {
  sqlclient_unable_to_establish_sqlconnection: '08001',
  connection_failure: '08006',
  protocol_violation: '08P01',
  invalid_parameter_value: '22023',
  read_only_sql_transaction: '25006',
  idle_in_transaction_session_timeout: '25P03',
  transaction_timeout: '25P04',
  invalid_catalog_name: '3D000',
  deadlock_detected: '40P01',
  undefined_table: '42P01',
  undefined_object: '42704',
  disk_full: '53100',
  configuration_limit_exceeded: '53400',
  object_not_in_prerequisite_state: '55000',
  object_in_use: '55006',
  lock_not_available: '55P03',
  query_canceled: '57014',
  admin_shutdown: '57P01',
  crash_shutdown: '57P02',
  internal_error: 'XX000',
};

export const hasSqlState = (error: unknown, ...conditions: readonly (keyof typeof sqlStates)[]): boolean =>
  conditions.some((condition) => sqlStates[condition] === sqlState(error));

/** The SQLSTATE of a connection that `pg_hba.conf` rejects. */
export const invalidAuthorization = '28000';

/** The schema counts as rollgate's only if a superuser owns it and its comment is one of `markers`. */
export async function hasRollgateSchema(
  client: ClientBase,
  schema: string,
  markers: string | readonly string[],
  remedy: string,
): Promise<boolean> {
  const comments = await queryValues<string | null>(
    client,
    `SELECT CASE WHEN r.rolsuper THEN obj_description(n.oid, 'pg_namespace') END
       FROM pg_namespace n JOIN pg_roles r ON r.oid = n.nspowner WHERE n.nspname = $1`,
    [schema],
  );
  if (comments.length === 0) return false;
  if ([markers].flat().some((marker) => marker === comments[0])) return true;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `schema ${schema} already exists and was not created by rollgate`,
    remedy,
  );
}
