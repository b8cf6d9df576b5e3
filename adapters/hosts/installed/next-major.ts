import type { HostConnection } from '../../shell/settings.js';
import type { InstalledHostSettings } from './settings.js';

type HostSettings = Partial<InstalledHostSettings>;

/** Only a whole number matches, so 14 is not replaced in 114, 1.14 or 14.2. */
export const withMajor = (name: string, from: number, to: number): string =>
  name.replaceAll(new RegExp(`(?<![\\d.])${from}(?!\\d|\\.\\d)`, 'g'), String(to));

/**
 * Proposes host settings for a target node of a major upgrade, by replacing the major version in a source
 * node's settings. The version appears in package names, units and paths, such as postgresql14-server,
 * postgresql@14-main and /var/lib/pgsql/14/data.
 */
export function hostForMajor(
  host: HostSettings,
  connection: HostConnection,
  from: number,
  to: number,
): HostSettings {
  const replaceMajor = (name: string): string => withMajor(name, from, to);
  const { service, package: software, dataDir, record } = host;
  return {
    ...host,
    machine: connection,
    ...(service?.kind === 'systemd' && { service: { ...service, unit: replaceMajor(service.unit) } }),
    ...((software?.kind === 'apt' || software?.kind === 'dnf') && {
      package: { ...software, name: replaceMajor(software.name) },
    }),
    ...(software?.kind === 'directory' && { package: { ...software, link: replaceMajor(software.link) } }),
    ...(dataDir !== undefined && { dataDir: replaceMajor(dataDir) }),
    ...(record !== undefined && { record: replaceMajor(record) }),
  };
}
