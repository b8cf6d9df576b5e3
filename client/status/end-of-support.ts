import type { SystemName } from '../../adapters/registry/settings.js';

/*
 * The dates after which upstream publishes no more security fixes for a release series, as of January 2027. A series
 * whose date is not confirmed is omitted. Distributions and commercial editions can have other dates.
 */
const lastDays: Readonly<Record<SystemName, Readonly<Record<string, string>>>> = {
  // https://www.postgresql.org/support/versioning/
  postgres: {
    '12': '2024-11-21',
    '13': '2025-11-13',
    '14': '2026-11-12',
    '15': '2027-11-11',
    '16': '2028-11-09',
    '17': '2029-11-08',
    '18': '2030-11-14',
  },
  // https://etcd.io/blog/2026/june-patch-release/ and https://etcd.io/blog/2026/etcd-370-beta/
  etcd: { '3.4': '2026-06-01', '3.5': '2027-07-08' },
  // https://valkey.io/topics/releases/
  valkey: { '7.2': '2029-04-16', '8.0': '2027-09-15', '8.1': '2030-03-31', '9.0': '2028-10-21' },
  // https://redis.io/docs/latest/operate/oss_and_stack/install/version-mgmt/, and https://endoflife.date/redis for 7.0
  redis: {
    '6.2': '2027-04-01',
    '7.0': '2024-07-29',
    '7.2': '2029-12-01',
    '7.4': '2029-12-01',
    '8.0': '2026-12-01',
    '8.2': '2030-09-01',
  },
  // Community edition: https://endoflife.date/hashicorp-vault
  vault: {
    '1.13': '2024-03-25',
    '1.14': '2024-06-10',
    '1.15': '2024-10-08',
    '1.16': '2024-06-10',
    '1.17': '2024-10-09',
    '1.18': '2025-03-04',
    '1.19': '2025-06-23',
    '1.20': '2025-10-21',
    '1.21': '2026-04-13',
    '2.0': '2026-08-31',
    '2.1': '2026-10-14',
  },
  program: {},
};

/** Returns the earliest end of support of the versions, or null unless all are known or one has already passed. */
export function endOfSupport(system: string, versions: readonly string[], today: string): string | null {
  const dates = Object.entries(Object.hasOwn(lastDays, system) ? lastDays[system as SystemName] : {});
  // A suffix such as `+ent` marks another edition.
  const found = versions.map(
    (version) => dates.find(([series]) => version.startsWith(`${series}.`) && !version.includes('+'))?.[1],
  );
  const [earliest] = found.filter((date) => date !== undefined).sort();
  return earliest !== undefined && (earliest < today || !found.includes(undefined)) ? earliest : null;
}
