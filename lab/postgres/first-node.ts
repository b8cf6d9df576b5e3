import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chownSync, copyFileSync } from 'node:fs';
import { chmod, chown, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Client } from 'pg';
import type { Layout } from '../../adapters/hosts/local/layout.js';
import type { ProcessOwner } from '../../adapters/hosts/local/run-as.js';
import { majorOfSample, type SampleVersion } from './binaries.js';
import { hasScramIterations, pgHbaConf, scramIterations, superuser } from './configuration.js';

/*
 * Creates the data directories of a sample cluster: the primary's with initdb, and the replicas' as copies.
 */

const run = promisify(execFile);

export const newPassword = (): string => randomBytes(18).toString('base64url');

/** Runs `initdb` for the primary as the user that will run the server. */
export async function initializePrimary(
  layout: Layout,
  owner: ProcessOwner | undefined,
  options: { artifact: string; version: SampleVersion; password: string; conf: string; checksums: boolean },
): Promise<void> {
  await makeOwned(layout.dataDir, owner);
  const passwordFile = join(layout.directory, 'initdb-password');
  await writeOwned(passwordFile, `${options.password}\n`, owner);
  try {
    const args = [
      '--pgdata',
      layout.dataDir,
      '--username',
      superuser,
      '--pwfile',
      passwordFile,
      '--auth',
      'scram-sha-256',
      '--encoding',
      'UTF8',
      '--locale',
      'C',
      '--data-checksums',
      // These tests kill processes, not hosts, so the data does not need to be flushed.
      '--no-sync',
      ...(hasScramIterations(options.version) ? ['--set', `scram_iterations=${scramIterations}`] : []),
    ];
    const env = { PATH: process.env['PATH'] ?? '', LC_ALL: 'C', TZ: 'UTC' };
    await run(join(options.artifact, 'bin', 'initdb'), args, { ...owner, cwd: layout.dataDir, env });
    // initdb has `--no-data-checksums` only since PostgreSQL 18.
    if (!options.checksums)
      await run(join(options.artifact, 'bin', 'pg_checksums'), ['-dN', layout.dataDir], {
        ...owner,
        cwd: '/',
        env,
      });
  } finally {
    await rm(passwordFile, { force: true });
  }
  // Overwriting the existing files preserves their owner.
  await writeFile(join(layout.dataDir, 'postgresql.conf'), options.conf);
  await writeFile(join(layout.dataDir, 'pg_hba.conf'), pgHbaConf);
}

/** https://www.postgresql.org/docs/17/continuous-archiving.html#BACKUP-LOWLEVEL-BASE-BACKUP-DATA */
const exclusions = {
  skip: new Set(['postmaster.pid', 'postmaster.opts', 'pg_internal.init']),
  empty: new Set([
    'pg_wal',
    'pg_replslot',
    'pg_dynshmem',
    'pg_notify',
    'pg_serial',
    'pg_snapshots',
    'pg_stat_tmp',
    'pg_subtrans',
  ]),
};

interface NewReplica {
  readonly layout: Layout;
  readonly owner: ProcessOwner | undefined;
  readonly conf: string;
  readonly autoConf: string;
}

/**
 * Clones a running primary with the low-level backup API. Each replica streams the backup's WAL from a slot,
 * which must already exist.
 */
export async function makeReplicas(
  primary: Client,
  source: Layout,
  replicas: readonly NewReplica[],
  version: SampleVersion,
): Promise<void> {
  const [start, stop] =
    majorOfSample(version) >= 15
      ? ["pg_backup_start('rollgate sample', true)", 'pg_backup_stop(false)']
      : ["pg_start_backup('rollgate sample', true, false)", 'pg_stop_backup(false, false)'];
  await primary.query(`SELECT ${start}`);
  for (const { layout, owner } of replicas)
    await copyOwned(source.dataDir, layout.dataDir, owner, exclusions);
  const stopped = await primary.query<{ labelfile: string }>(`SELECT labelfile FROM ${stop}`);
  const label = stopped.rows[0]?.labelfile;
  if (label === undefined) throw new Error(`${stop} returned no label`);
  for (const { layout, owner, conf, autoConf } of replicas) {
    await writeOwned(join(layout.dataDir, 'backup_label'), label, owner);
    await writeOwned(join(layout.dataDir, 'standby.signal'), '', owner);
    await writeFile(join(layout.dataDir, 'postgresql.conf'), conf);
    await writeFile(join(layout.dataDir, 'postgresql.auto.conf'), autoConf);
  }
}

/** Creates a private directory for `owner`, or for the current user if `owner` is `undefined`. */
async function makeOwned(path: string, owner: ProcessOwner | undefined): Promise<void> {
  await mkdir(path, { mode: 0o700 });
  await chmod(path, 0o700);
  if (owner) await chown(path, owner.uid, owner.gid);
}

export async function writeOwned(
  path: string,
  content: string | Buffer,
  owner: ProcessOwner | undefined,
): Promise<void> {
  await writeFile(path, content, { mode: 0o600 });
  await chmod(path, 0o600);
  if (owner) await chown(path, owner.uid, owner.gid);
}

/**
 * Copies a directory tree that may be changing.
 * @param exclusions relative paths to omit (`skip`) or to create as empty directories (`empty`)
 */
async function copyOwned(
  from: string,
  to: string,
  owner: ProcessOwner | undefined,
  exclusions: { skip: ReadonlySet<string>; empty: ReadonlySet<string> },
  subdirectory = '',
): Promise<void> {
  await makeOwned(to, owner);
  if (exclusions.empty.has(subdirectory)) return;
  for (const entry of await readdir(from, { withFileTypes: true })) {
    const path = join(subdirectory, entry.name);
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    if (exclusions.skip.has(path)) continue;
    if (entry.isDirectory()) {
      await copyOwned(source, target, owner, exclusions, path);
    } else if (entry.isFile()) {
      // For a thousand small files, synchronous calls take much less CPU time.
      copyFileSync(source, target);
      if (owner) chownSync(target, owner.uid, owner.gid);
    } else {
      throw new Error(`${source} is neither a file nor a directory`);
    }
  }
}
