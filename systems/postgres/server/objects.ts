import type { Direction } from '../../../core/index.js';

/*
 * Names of what is ours on a server, where more than one part of rollgate asks for them: an upgrade sees that a storage
 * migration is under way, and PgBouncer's machine which side of it is closed.
 */

/** The schema in which a storage migration keeps its books, on both sides. */
export const bookkeeping = 'rollgate_migration';

/** Publication, slot and subscription of one direction share a name; the publication and slot are on its sender. */
export const streamName = (direction: Direction): string => `rollgate_${direction}`;

/** Beside it on the sender, and never mute: the publication of the marker alone, which is subscribed to as well. */
export const markerPublication = (direction: Direction): string => `${streamName(direction)}_marker`;

/** Publication and slot by which a closed side is looked at for writes; nobody subscribes to them. */
export const lookPublication = (direction: Direction): string => `${streamName(direction)}_look`;
export const lookSlot = 'rollgate_look';

export const publicationsOf = (direction: Direction): string[] => [
  streamName(direction),
  markerPublication(direction),
  lookPublication(direction),
];

/** All that a migration may have on a side. */
export const ourPublications: readonly string[] = [...publicationsOf('forward'), ...publicationsOf('back')];
export const ourSlots: readonly string[] = [streamName('forward'), streamName('back'), lookSlot];

/** The role of the probe during a migration: an ordinary client, which a fence shuts out like every other. */
export const probeRole = 'rollgate_probe';

/** The setting by which a superuser's session passes the guard of a migration: ours have it `on`, by `-c` or SET LOCAL. */
export const guardPass = 'rollgate.migration';

/** Let the DDL of this transaction through the guard. */
export const passGuard = `SET LOCAL ${guardPass} = 'on'`;

/** The schema of the trigger function that fences a database, and the database setting that activates it. */
export const fenceSchema = 'rollgate_fence';
export const fencedSetting = 'rollgate.fenced';

/** Startup options with which a session passes the database fence of a major upgrade. */
export const fenceBypass = `-c local_preload_libraries= -c ${fencedSetting}=off -c default_transaction_read_only=off`;

/** The slot and the application_name of the second server that a node has during a change of its storage. */
export const shadowName = 'rollgate_storage';

/** pg_stat_replication without that server, which is no replica of the cluster. */
export const senders = `(SELECT * FROM pg_stat_replication WHERE application_name <> '${shadowName}') senders`;
