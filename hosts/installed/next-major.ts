import type { Reach } from '../../shell/settings.js';
import type { InstalledHostSettings } from './settings.js';

type Host = Partial<InstalledHostSettings>;

/**
 * How a node of a later major version is run on a machine that is set up like that of `host`. Packages have the major version
 * in their names, units and directories: postgresql@14-main, postgresql14-server, /var/lib/pgsql/14/data.
 */
export function hostForMajor(host: Host, machine: Reach, from: number, to: number): Host {
  const later = (name: string): string =>
    name.replaceAll(new RegExp(`(?<![\\d.])${from}(?!\\d|\\.\\d)`, 'g'), String(to));
  const { service, package: software, dataDir, record } = host;
  return {
    ...host,
    machine,
    ...(service?.kind === 'systemd' && { service: { ...service, unit: later(service.unit) } }),
    ...((software?.kind === 'apt' || software?.kind === 'dnf') && {
      package: { ...software, name: later(software.name) },
    }),
    ...(software?.kind === 'directory' && { package: { ...software, link: later(software.link) } }),
    ...(dataDir !== undefined && { dataDir: later(dataDir) }),
    ...(record !== undefined && { record: later(record) }),
  };
}
