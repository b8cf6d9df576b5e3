import type { ClientBase } from 'pg';
import { type EffectContext, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { currentSettings, queryValues, scalar } from './query.js';

export const queryAutoSetting = (client: ClientBase, name: string): Promise<string | undefined> =>
  scalar(
    client,
    `SELECT setting FROM pg_file_settings
      WHERE name = $1 AND sourcefile LIKE '%/postgresql.auto.conf' ORDER BY seqno DESC LIMIT 1`,
    [name],
  );

export const queryBaseSetting = (client: ClientBase, name: string): Promise<string | undefined> =>
  scalar(
    client,
    `SELECT setting FROM pg_file_settings
      WHERE name = $1 AND sourcefile NOT LIKE '%/postgresql.auto.conf' ORDER BY seqno DESC LIMIT 1`,
    [name],
  );

const loadedFromAutoConf = `SELECT name FROM pg_settings
  WHERE source = 'configuration file' AND sourcefile LIKE '%/postgresql.auto.conf' AND NOT pending_restart`;

/**
 * Sets the values, or resets those that are `undefined`, and waits until the reload takes effect.
 * https://www.postgresql.org/docs/17/sql-altersystem.html
 * @throws SYSTEM_REFUSED if another source overrides a setting.
 */
export async function writeSettings(
  client: ClientBase,
  node: string,
  settings: Readonly<Record<string, string | undefined>>,
  ctx: EffectContext,
): Promise<void> {
  const entries = Object.entries(settings);
  for (const [name, value] of entries) {
    await client.query(
      value === undefined
        ? `ALTER SYSTEM RESET ${name}`
        : `ALTER SYSTEM SET ${name} = ${client.escapeLiteral(value)}`,
    );
  }
  const loadedAt = await scalar<string>(client, 'SELECT pg_conf_load_time()::text');
  await client.query('SELECT pg_reload_conf()');
  let mismatch: readonly [string, string | undefined] | undefined;
  const isInEffect = async (): Promise<boolean> => {
    if ((await scalar<string>(client, 'SELECT pg_conf_load_time()::text')) === loadedAt) return false;
    const shown = await currentSettings(client, ...Object.keys(settings));
    // `SHOW` normalizes values, such as `100` to `100ms`, so a value loaded from the new file also counts.
    const loaded = await queryValues<string>(client, loadedFromAutoConf);
    mismatch = entries.find(
      ([name, value], i) => value !== undefined && value !== shown[i] && !loaded.includes(name),
    );
    return mismatch === undefined;
  };
  if (await waitUntil(isInEffect, { timeoutMs: 10_000, pollMs: 20 }, ctx)) return;
  const [name, value] = mismatch ?? entries[0] ?? ['the configuration', undefined];
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${value === undefined ? `resetting ${name}` : `setting ${name} to "${value}"`} on ${node} did not take effect`,
    'Check whether a command-line option or an included file overrides the setting.',
  );
}
