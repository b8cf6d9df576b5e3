import { basename, dirname } from 'node:path';
import type { MajorChange } from '../../../../core/ports/node/majors.js';
import { hostForMajor, withMajor } from '../next-major.js';
import type { InstalledHostSettings, PackageSettings } from '../settings.js';

/* Derives a node's settings after an in-place major upgrade from the cluster file alone. */

/** Returns the major version in the name of a Debian or PGDG server package. Other packages cannot coexist. */
export function packagedMajor(installer: PackageSettings): number | undefined {
  const pattern = installer.kind === 'apt' ? /postgresql-(\d+)$/ : /postgresql(\d+)-server$/;
  const major = 'name' in installer ? pattern.exec(installer.name)?.[1] : undefined;
  return major === undefined ? undefined : Number(major);
}

/** Returns the directory that contains `bin/postgres`, or undefined if the installer does not determine it. */
export function homeOf(installer: PackageSettings): string | undefined {
  if (installer.kind === 'directory') return installer.link;
  const major = packagedMajor(installer);
  if (major === undefined) return undefined;
  return installer.kind === 'apt' ? `/usr/lib/postgresql/${major}` : `/usr/pgsql-${major}`;
}

/** Replaces the major version in the unit, the package or link, and the data directory. The state files do not move. */
export function upgradedSettings(host: InstalledHostSettings, change: MajorChange): InstalledHostSettings {
  // Custom commands cannot be adapted, so the paths that they use must remain.
  if (host.service.kind === 'command' && !change.isSupervised) return host;
  const to = Number(change.to);
  const packaged = packagedMajor(host.package);
  const declared = Object.keys(change.artifacts).map((version) => Number.parseInt(version, 10));
  const renamed = (packaged === undefined ? declared : [packaged])
    .filter((from) => from < to)
    .reduce((next, from) => ({ ...next, ...hostForMajor(next, host.machine, from, to) }), host);
  const { dataDir } = renamed;
  return {
    ...host,
    service: change.isSupervised ? host.service : renamed.service,
    package: renamed.package,
    dataDir,
    ...keepingStateFiles(host, dataDir),
  };
}

type StateLocation = Pick<InstalledHostSettings, 'record' | 'recordName'>;

/** Returns the settings with which the state files of `old` stay in use after its data has moved to `dataDir`. */
export const keepingStateFiles = (
  old: StateLocation & { readonly dataDir: string },
  dataDir: string,
): StateLocation => ({
  ...(dataDir !== old.dataDir && { record: old.record ?? dirname(old.dataDir) }),
  ...(basename(dataDir) !== basename(old.dataDir) && { recordName: old.recordName ?? basename(old.dataDir) }),
});

/** The first PostgreSQL version whose major version is a single number. */
const firstMajor = 10;

/** Lists the paths that the data directory may have had before in-place upgrades, starting with `dataDir` itself. */
export function dataDirHistory(dataDir: string, version: string | undefined): string[] {
  const paths = new Set([dataDir]);
  const major = Number.parseInt(version ?? '', 10);
  for (let older = major - 1; older >= firstMajor; older--) paths.add(withMajor(dataDir, major, older));
  return [...paths];
}

/** The systemd units of both versions, which may be the same unit. */
export interface Units {
  readonly old: string;
  readonly new: string;
  /** Each path that the old unit may mention, with its replacement. */
  readonly paths: readonly (readonly [string, string])[];
}

/** Returns undefined unless a systemd unit runs the server directly. */
export function unitsOf(host: InstalledHostSettings, change: MajorChange): Units | undefined {
  const next = upgradedSettings(host, change);
  if (change.isSupervised || host.service.kind !== 'systemd' || next.service.kind !== 'systemd')
    return undefined;
  const from = packagedMajor(host.package);
  const paths: [string, string][] = [
    [host.dataDir, next.dataDir],
    [`${homeOf(host.package) ?? ''}/`, `${homeOf(next.package) ?? ''}/`],
  ];
  if (from !== undefined) paths.push([`/etc/postgresql/${from}/`, `/etc/postgresql/${change.to}/`]);
  return { old: host.service.unit, new: next.service.unit, paths: paths.filter(([a, b]) => a !== b) };
}
