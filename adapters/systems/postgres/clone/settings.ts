import { parseStandbyNames } from '../server/standby-names.js';
import { writeSetting } from '../upgrade/auto-conf.js';

/** The values may contain a password, so never log them or return them from an activity. */
export type Settings = Readonly<Record<string, string>>;

/** A standby needs at least its upstream's values: https://www.postgresql.org/docs/18/hot-standby.html#HOT-STANDBY-ADMIN */
export const hotStandbyLimits = [
  'max_connections',
  'max_worker_processes',
  'max_wal_senders',
  'max_prepared_transactions',
  'max_locks_per_transaction',
];

export const inheritedSettings = (upstream: Settings, ...additional: readonly string[]): Settings =>
  Object.fromEntries([...hotStandbyLimits, ...additional].map((name) => [name, upstream[name] ?? '']));

export const unmetMinimums = (
  settings: Settings,
  minimums: Readonly<Record<string, number>>,
): [string, number][] =>
  Object.entries(minimums).filter(([name, minimum]) => Number(settings[name] ?? -1) < minimum);

export const waitsForStandbys = (settings: Settings): boolean =>
  !['off', 'local'].includes(settings['synchronous_commit'] ?? '');

/** Whether `synchronous_standby_names` contains `*`, so that a base backup or private server could match it. */
export const acceptsAnyStandby = (settings: Settings): boolean =>
  parseStandbyNames(settings['synchronous_standby_names'] ?? '')?.names.includes('*') === true;

export const settingsText = (settings: Partial<Settings>, original = ''): string =>
  Object.entries(settings).reduce(
    (text, [name, value]) => (value === undefined ? text : writeSetting(text, name, value)),
    original,
  );
