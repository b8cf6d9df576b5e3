import { type ClusterSpec, listed, type Obstacle } from '../../../../core/index.js';
import { keptName } from '../cdc/kept-slots.js';
import { namesOf, readUserSlots, type UserSlot, usesPublications } from '../cdc/slots.js';
import { onPrimary, type Server } from '../server/primary.js';
import { queryValues } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import type { PatroniClient } from './client.js';
import { patchConfig, readDynamicConfig } from './dynamic-config.js';
import { nameOf } from './ignore-slots.js';
import type { DynamicConfig } from './status.js';

/* Keeps Patroni from dropping the slots that a blue/green upgrade creates for change data capture. */

/** This key marks the entries that rollgate added to `ignore_slots`. Patroni ignores it. */
const marker = 'added_by_rollgate';

export const userSlotsOf = (sessions: Sessions, cluster: ClusterSpec): Promise<UserSlot[]> =>
  onPrimary(sessions, cluster, (session) => readUserSlots(session, 'server'));

/** Adds the slots to `ignore_slots`, unless the configuration already names them. */
export async function protectSlots(
  client: PatroniClient,
  cluster: ClusterSpec,
  slots: readonly UserSlot[],
): Promise<void> {
  if (slots.length === 0) return;
  const settings = await readDynamicConfig(client, cluster);
  const entries = settings.ignore_slots ?? [];
  const known = [...entries.map(nameOf), ...Object.keys(settings.slots ?? {})];
  const added = slots
    .flatMap((slot) => (usesPublications(slot) ? slot.name : [slot.name, keptName(slot.name)]))
    .filter((name) => !known.includes(name))
    .map((name) => ({ name, type: 'logical', [marker]: true }));
  if (added.length > 0) await patchConfig(client, cluster, { ignore_slots: [...entries, ...added] });
}

export async function forgetDroppedSlots(
  client: PatroniClient,
  { cluster, withClient }: Server,
): Promise<void> {
  const entries = (await readDynamicConfig(client, cluster)).ignore_slots ?? [];
  const existing = await withClient((session) =>
    queryValues<string>(session, 'SELECT slot_name FROM pg_replication_slots'),
  );
  const needed = entries.filter(
    (entry) => !(entry instanceof Object && marker in entry) || existing.includes(nameOf(entry)),
  );
  if (needed.length < entries.length)
    await patchConfig(client, cluster, { ignore_slots: needed.length === 0 ? null : needed });
}

export function permanentSlotObstacles(
  cluster: ClusterSpec,
  settings: DynamicConfig,
  slots: readonly UserSlot[],
): Obstacle[] {
  const names = namesOf(
    slots.filter((slot) => !usesPublications(slot) && Object.hasOwn(settings.slots ?? {}, slot.name)),
  );
  if (names.length === 0) return [];
  return [
    {
      code: 'PG_FOREIGN_SLOTS',
      message: `Patroni would recreate these permanent slots while ${cluster.name} is inactive, and their plugins would deliver replicated changes a second time: ${listed(names)}`,
      remedy:
        'In a single patronictl edit-config, add the slots to ignore_slots and remove them from slots. Make them permanent on the target after finalization.',
    },
  ];
}
