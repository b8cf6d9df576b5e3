import type { ClientBase } from 'pg';
import { queryValues } from './query.js';
import { queryAutoSetting } from './system-setting.js';

/*
 * Temporary values of numeric settings, which any later attempt or run can revert without the state of the run
 * that set them. In postgresql.auto.conf, the temporary value has a leading plus sign, and the custom setting
 * `rollgate.previous_NAME` holds the entry that it replaced.
 */

const prefix = 'rollgate.previous_';

const isOverride = (value: string | undefined): value is `+${string}` => value?.startsWith('+') === true;

async function alterSystem(client: ClientBase, name: string, value = ''): Promise<void> {
  // Before PostgreSQL 17, `ALTER SYSTEM` accepts a custom setting only if the session knows it.
  if (name.startsWith(prefix)) await client.query("SELECT set_config($1, '', true)", [name]);
  await client.query(
    `ALTER SYSTEM ${value === '' ? `RESET ${name}` : `SET ${name} = ${client.escapeLiteral(value)}`}`,
  );
}

/** Idempotent. */
export async function overrideSetting(client: ClientBase, name: string, value: string): Promise<void> {
  const previous = await queryAutoSetting(client, name);
  if (!isOverride(previous)) await alterSystem(client, prefix + name, previous ?? 'unset');
  await alterSystem(client, name, `+${value}`);
  await client.query('SELECT pg_reload_conf()');
}

/** A value that an operator has set in the meantime is kept. Idempotent. */
export async function revertOverrides(client: ClientBase): Promise<void> {
  const records = await queryValues<string>(
    client,
    'SELECT DISTINCT s.name FROM pg_settings s JOIN pg_file_settings f ON f.name = $1 || s.name',
    [prefix],
  );
  for (const name of records) {
    const previous = await queryAutoSetting(client, prefix + name);
    if (isOverride(await queryAutoSetting(client, name)))
      await alterSystem(client, name, previous === 'unset' ? '' : previous);
    // The record is removed last, so that a retry repeats the reload.
    await client.query('SELECT pg_reload_conf()');
    await alterSystem(client, prefix + name);
  }
}
