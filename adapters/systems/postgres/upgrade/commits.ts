import type { ClientBase } from 'pg';
import { type EffectContext, RollgateError } from '../../../../core/index.js';
import { poll } from '../../../util/poll.js';
import { senders, streamName } from '../server/objects.js';
import { isPrimaryServer } from '../server/primary.js';
import { queryValues, scalar } from '../server/query.js';
import { matchingStandbys, parseStandbyNames, type StandbyRule } from '../server/standby-names.js';
import { queryBaseSetting } from '../server/system-setting.js';

const reconnectMs = 10_000;

export async function canCommit(client: ClientBase): Promise<boolean> {
  const rule = parseStandbyNames(
    (await scalar<string>(client, "SELECT current_setting('synchronous_standby_names')")) ?? '',
  );
  return !rule || (await streamingStandbys(client, rule)).length >= rule.count;
}

const streamingStandbys = async (client: ClientBase, rule: StandbyRule): Promise<string[]> =>
  matchingStandbys(
    rule,
    await queryValues(client, `SELECT application_name FROM ${senders} WHERE state = 'streaming'`),
  );

/**
 * Verifies that a new `synchronous_standby_names` would not block every commit.
 * @param value The new value, or `undefined` for the value that applies without rollgate's override.
 * @throws `SYSTEM_REFUSED`.
 */
export async function requireSyncStandbys(
  client: ClientBase,
  node: string,
  value: string | undefined,
  ctx: EffectContext,
): Promise<void> {
  // The setting has no effect on a standby.
  if (!(await isPrimaryServer(client))) return;
  const rule = parseStandbyNames(
    value ?? (await queryBaseSetting(client, 'synchronous_standby_names')) ?? '',
  );
  // A major upgrade monitors its reverse replication stream itself.
  if (!rule || rule.names.includes(streamName('back'))) return;
  const isEnough = (standbys: string[]): boolean => standbys.length >= rule.count;
  const limits = { timeoutMs: reconnectMs, pollMs: 100 };
  const streaming = await poll(() => streamingStandbys(client, rule), isEnough, limits, ctx);
  if (isEnough(streaming)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `restoring synchronous_standby_names on ${node} would block commits, because it requires ${rule.count} of (${rule.names.join(', ')}) and too few are streaming (streaming: ${streaming.join(', ') || 'none'})`,
    'synchronous_standby_names was left unchanged so that writes can continue. Bring the replicas back online, then restore the setting manually.',
  );
}
