import type { ClientBase } from 'pg';
import { type EffectContext, RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { currentSettings, scalar } from './query.js';

/** The value of a setting in postgresql.auto.conf; `undefined`: it is not there. */
export const writtenSetting = (client: ClientBase, name: string): Promise<string | undefined> =>
  scalar(
    client,
    `SELECT setting FROM pg_file_settings
      WHERE name = $1 AND sourcefile LIKE '%/postgresql.auto.conf' ORDER BY seqno DESC LIMIT 1`,
    [name],
  );

/** The value that would be in effect without postgresql.auto.conf; `undefined`: the default. */
export const settingBelow = (client: ClientBase, name: string): Promise<string | undefined> =>
  scalar(
    client,
    `SELECT setting FROM pg_file_settings
      WHERE name = $1 AND sourcefile NOT LIKE '%/postgresql.auto.conf' ORDER BY seqno DESC LIMIT 1`,
    [name],
  );

/**
 * Write settings to postgresql.auto.conf, or remove them there (`undefined`), and wait until that is in effect.
 * Values are written as the server shows them. https://www.postgresql.org/docs/17/sql-altersystem.html
 * @throws SYSTEM_REFUSED when something overrides one
 */
export async function writeSettings(
  client: ClientBase,
  node: string,
  settings: Readonly<Record<string, string | undefined>>,
  ctx: EffectContext,
): Promise<void> {
  const loaded = await scalar<string>(client, 'SELECT pg_conf_load_time()::text');
  const all = Object.entries(settings);
  for (const [name, value] of all) {
    await client.query(
      value === undefined
        ? `ALTER SYSTEM RESET ${name}`
        : `ALTER SYSTEM SET ${name} = ${client.escapeLiteral(value)}`,
    );
  }
  await client.query('SELECT pg_reload_conf()');
  let other: readonly [string, string | undefined] | undefined;
  const isInEffect = async (): Promise<boolean> => {
    if ((await scalar<string>(client, 'SELECT pg_conf_load_time()::text')) === loaded) return false;
    const shown = await currentSettings(client, ...Object.keys(settings));
    other = all.find(([, value], i) => value !== undefined && value !== shown[i]);
    return other === undefined;
  };
  if (await waitUntil(isInEffect, { timeoutMs: 10_000, pollMs: 20 }, ctx)) return;
  const [name, value] = other ?? all[0] ?? ['the configuration', undefined];
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${value === undefined ? `resetting ${name}` : `setting ${name} to "${value}"`} on ${node} did not take effect`,
    'Check whether a command-line option or an included file overrides the setting.',
  );
}
