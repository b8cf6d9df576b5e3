import type { ClusterSpec } from '../../../../core/index.js';
import type { PatroniClient } from './client.js';
import { patchConfig, readDynamicConfig } from './dynamic-config.js';
import type { DynamicConfig } from './status.js';
import { rollgateSlotPattern } from '../server/objects.js';

/*
 * Patroni drops inactive replication slots unless its `ignore_slots` setting lists them. This module protects
 * rollgate's slots that way. https://patroni.readthedocs.io/en/latest/dynamic_configuration.html
 */

interface Slots {
  readonly names: readonly string[];
  readonly type: 'logical' | 'physical';
}

export const nameOf = (entry: unknown): string =>
  typeof entry === 'object' && entry !== null && 'name' in entry ? String(entry.name) : '';

const ignoredSlotNames = ({ names }: Slots, settings: DynamicConfig | undefined): string[] =>
  (settings?.ignore_slots ?? []).map(nameOf).filter((name) => names.includes(name));

/** Lists the entries for the logical slots of a major upgrade, whichever databases it migrated. */
export const ignoredUpgradeSlots = (settings: DynamicConfig | undefined): string[] =>
  (settings?.ignore_slots ?? []).map(nameOf).filter((name) => new RegExp(rollgateSlotPattern).test(name));

export async function ignoreSlots(
  client: PatroniClient,
  cluster: ClusterSpec,
  slots: Slots,
  ignore: boolean,
): Promise<void> {
  const { names, type } = slots;
  const settings = await readDynamicConfig(client, cluster);
  if (ignoredSlotNames(slots, settings).length === (ignore ? names.length : 0)) return;
  const others = (settings.ignore_slots ?? []).filter((entry) => !names.includes(nameOf(entry)));
  const list = [...others, ...(ignore ? names.map((name) => ({ name, type })) : [])];
  await patchConfig(client, cluster, { ignore_slots: list.length === 0 ? null : list });
}
