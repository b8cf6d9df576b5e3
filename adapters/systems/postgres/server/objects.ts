import type { Direction } from '../../../../core/index.js';

/*
 * The names of database objects that several parts of rollgate need to recognize. For example, a rolling
 * upgrade detects a major upgrade in progress, and the PgBouncer host checks which cluster is fenced.
 */

export const bookkeeping = 'rollgate_migration';

/**
 * The name shared by the publication, slot and subscription of one replication direction. The sending cluster
 * has the first two.
 */
export const streamName = (direction: Direction): string => `rollgate_${direction}`;

/**
 * A second publication for the same subscription. It contains only the marker table, and is never disabled.
 */
export const markerPublication = (direction: Direction): string => `${streamName(direction)}_marker`;

/** The publication and slot with which a fenced cluster is audited for writes. They have no subscriber. */
export const auditPublication = (direction: Direction): string => `${streamName(direction)}_look`;
export const auditSlot = 'rollgate_look';

export const publicationsOf = (direction: Direction): string[] => [
  streamName(direction),
  markerPublication(direction),
  auditPublication(direction),
];

/** All publications and slots that a major upgrade may create on a cluster. */
export const rollgatePublications: readonly string[] = [
  ...publicationsOf('forward'),
  ...publicationsOf('back'),
];
export const rollgateSlots: readonly string[] = [streamName('forward'), streamName('back'), auditSlot];

/** If several databases are migrated, the slots of all but the first have a suffix. */
const slotSuffix = '(_[0-9a-f]{12})?';
export const rollgateSlotPattern = `^(${rollgateSlots.join('|')})${slotSuffix}$`;

export const isRollgateSlot = (name: string): string => `(${name} ~ '${rollgateSlotPattern}')`;

/**
 * An SQL condition on `pg_replication_slots` that matches a physical slot, or the current database's logical
 * slot. `name` is an SQL expression for the name without its suffix.
 */
export const isOwnSlot = (name: string): string =>
  `((slot_name = ${name}::text OR ${isRollgateSlot('slot_name')} AND slot_name ~ ('^' || ${name} || '${slotSuffix}$'))
    AND coalesce(database = current_database(), true))`;

/**
 * The role of the write probe during a major upgrade. It is unprivileged, so a fence blocks it like any other
 * client.
 */
export const probeRole = 'rollgate_probe';

/** The owner of the subscriptions in databases that are read-only by default. See major/ddl/apply-role.ts. */
export const applyRole = 'rollgate_apply';

/** A superuser session with this setting `on` bypasses the DDL guard. */
export const guardBypassSetting = 'rollgate.migration';

export const bypassDdlGuard = `SET LOCAL ${guardBypassSetting} = 'on'`;

/** The schema of the trigger function that fences a database, and the database setting that activates it. */
export const fenceSchema = 'rollgate_fence';
export const fencedSetting = 'rollgate.fenced';

/** Startup options with which a session passes the database fence of a major upgrade. */
export const fenceBypass = `-c local_preload_libraries= -c ${fencedSetting}=off -c default_transaction_read_only=off`;

/** The slot name and `application_name` of the shadow, a node's temporary standby during a storage change. */
export const shadowName = 'rollgate_storage';

/**
 * `pg_stat_replication` without two kinds of connection that resemble replicas: the shadow, and a logical replication
 * connection that has not acquired a slot.
 */
export const senders = `(SELECT * FROM pg_stat_replication r WHERE application_name <> '${shadowName}'
  AND NOT EXISTS (SELECT FROM pg_stat_get_activity(r.pid) a WHERE a.datid IS NOT NULL AND r.state = 'startup'
                     AND NOT EXISTS (SELECT FROM pg_replication_slots s WHERE s.active_pid = r.pid))) senders`;
