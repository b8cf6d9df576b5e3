import { chownSync, existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import pg from 'pg';
import type { FollowUp } from '../../../core/ports/consumers.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { settingsOf } from '../../../adapters/systems/postgres/server/sessions.js';

/* Helpers for testing which data a run keeps. */

/** Creates a file and its directories, with the owner of the closest existing directory. */
export function addFile(file: string, text: string): void {
  const create = (path: string, make: (path: string) => void): void => {
    if (!existsSync(dirname(path))) create(dirname(path), mkdirSync);
    make(path);
    const { uid, gid } = statSync(dirname(path));
    chownSync(path, uid, gid);
  };
  create(file, (path) => writeFileSync(path, text));
}

/** Returns the files in the directories that the tasks name, relative to those directories. */
export const listedFiles = (tasks: readonly FollowUp[] = []): string[] =>
  tasks
    .flatMap(({ what }) => what.match(/(?<= )\/[^\s,]+/g) ?? [])
    .flatMap((directory) =>
      readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) =>
        statSync(join(directory, name)).isFile(),
      ),
    )
    .sort();

/** Hides the probe's first writes from its run, and returns a function that restores them. */
export async function loseProbeWrite(sample: SampleCluster, primary: string): Promise<() => Promise<void>> {
  const toggle = async (): Promise<void> => {
    const client = new pg.Client(sample.connection(primary));
    await client.connect();
    await client
      .query(
        `UPDATE ${settingsOf(sample.cluster).scratchSchema}.ledger SET run_id = reverse(run_id) WHERE seq <= 3`,
      )
      .finally(() => client.end());
  };
  await toggle();
  return toggle;
}
