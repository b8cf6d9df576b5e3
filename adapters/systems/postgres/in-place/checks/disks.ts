import { loadScript } from '../../../../shell/load-script.js';
import { runForLines } from '../../clone/host-context.js';
import type { Member } from '../../clone/members.js';
import type { UpgradeNode } from '../host/index.js';

const script = loadScript(import.meta.url, './disks.sh');

/** A directory that receives files of the new version. */
export interface Disk {
  readonly path: string;
  readonly device: string;
  readonly freeBytes: number;
  /** The size of the data that belongs in the directory. */
  readonly dataBytes: number;
  /** The transfer modes that the file system supports. */
  readonly modes: readonly string[];
}

/**
 * Describes a node's new data directory, followed by its tablespaces.
 * @param sizes The result of `queryDirectorySizes`.
 */
export async function inspectDisks(
  { old, paths }: UpgradeNode,
  { tablespaces }: Member,
  sizes: ReadonlyMap<string, number>,
): Promise<Disk[]> {
  const directories = [{ link: '.', location: paths.stagedData }, ...tablespaces];
  const lines = await runForLines(old, 'inspect the file systems', {
    script,
    args: [paths.oldData, ...directories.map((d) => d.location)],
  });
  return directories.map(({ link, location }, i) => {
    const [device = '', freeKb, ...modes] = (lines[i] ?? '').split(' ');
    return {
      path: location,
      device,
      freeBytes: 1024 * Number(freeKb),
      dataBytes: sizes.get(link) ?? 0,
      modes,
    };
  });
}

export const totalDataBytes = (sizes: ReadonlyMap<string, number>): number =>
  [...sizes].reduce((sum, [link, bytes]) => (link === 'pg_wal' ? sum : sum + bytes), 0);
