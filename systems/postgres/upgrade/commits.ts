import type { ClientBase } from 'pg';
import { type EffectContext, RollgateError } from '../../../core/index.js';
import { poll } from '../../../util/poll.js';
import { senders, streamName } from '../server/objects.js';
import { takesWrites } from '../server/primary.js';
import { columnOf, scalar } from '../server/query.js';
import { counted, parseStandbyNames, type StandbyRule } from '../server/standby-names.js';
import { settingBelow } from '../server/system-setting.js';

/** How long standbys that come back are waited for, ms. */
const comeBackMs = 10_000;

/** Whether the standbys that a commit waits for are there. */
export async function commitsPass(client: ClientBase): Promise<boolean> {
  const rule = parseStandbyNames(
    (await scalar<string>(client, "SELECT current_setting('synchronous_standby_names')")) ?? '',
  );
  return !rule || (await streamingFor(client, rule)).length >= rule.count;
}

const streamingFor = async (client: ClientBase, rule: StandbyRule): Promise<string[]> =>
  counted(rule, await columnOf(client, `SELECT application_name FROM ${senders} WHERE state = 'streaming'`));

/**
 * Commits must pass with the new synchronous_standby_names: a rule that no standby can meet would make each wait for ever.
 * @param value `undefined`: what the configuration has without us
 * @throws SYSTEM_REFUSED
 */
export async function requireCommits(
  client: ClientBase,
  node: string,
  value: string | undefined,
  ctx: EffectContext,
): Promise<void> {
  if (!(await takesWrites(client))) return;
  const rule = parseStandbyNames(value ?? (await settingBelow(client, 'synchronous_standby_names')) ?? '');
  // The stream of a storage migration is not looked for: the migration itself says when it is gone.
  if (!rule || rule.names.includes(streamName('back'))) return;
  const isEnough = (standbys: string[]): boolean => standbys.length >= rule.count;
  const limits = { timeoutMs: comeBackMs, pollMs: 100 };
  const there = await poll(() => streamingFor(client, rule), isEnough, limits, ctx);
  if (isEnough(there)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `restoring synchronous_standby_names on ${node} would block commits, because it requires ${rule.count} of (${rule.names.join(', ')}) and too few are streaming (streaming: ${there.join(', ') || 'none'})`,
    'synchronous_standby_names was left unchanged so that writes can continue. Bring the replicas back online, then restore the setting manually.',
  );
}
