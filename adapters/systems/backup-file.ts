import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, readFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { z } from 'zod';
import { type Backup, type ClusterSpec, type EffectContext, RollgateError } from '../../core/index.js';
import { errorCode, ifExists } from '../util/errors.js';
import { tryParseJson } from '../util/json.js';

/*
 * Stores backups on the worker host so that a retried activity can reuse them. A backup is written under a
 * temporary name, checked, and then renamed. A file with the final name is therefore complete, and
 * `<path>.json` records its cluster, run and digest.
 */

/**
 * Returns the backup that an earlier attempt in this run saved at `path`, or undefined if there is no file.
 * @throws BACKUP_UNVERIFIED if `path` contains a different file.
 */
export async function findExistingBackup(
  cluster: ClusterSpec,
  path: string,
  ctx: EffectContext,
): Promise<Backup | undefined> {
  const sha256 = await digestFile(path, ctx);
  if (sha256 === undefined) return undefined;
  const record = await readJson(`${path}.json`, BackupRecord);
  if (record?.sha256 !== sha256 || record.cluster !== cluster.name || record.runId !== ctx.runId) {
    const mismatch =
      record === undefined
        ? 'its metadata file is missing or invalid'
        : `its metadata refers to cluster ${record.cluster}, run ${record.runId}, digest ${record.sha256}`;
    throw new RollgateError(
      'BACKUP_UNVERIFIED',
      `${path} already exists (digest ${sha256}) and is not a backup from this run: ${mismatch}`,
      `Move ${path} elsewhere, then retry.`,
    );
  }
  return { path, sha256, bytes: record.bytes, content: record.content };
}

export async function publishBackup(
  cluster: ClusterSpec,
  partial: string,
  { path, ...backup }: Backup,
  ctx: EffectContext,
): Promise<Backup> {
  const { sha256, bytes, content } = backup;
  await writeJson(`${path}.json`, { cluster: cluster.name, runId: ctx.runId, sha256, bytes, content });
  await renameDurably(partial, path);
  return { path, sha256, bytes, content };
}

/** The contents of `<path>.json`. `content` is a human-readable summary of the backup. */
const BackupRecord = z.strictObject({
  cluster: z.string(),
  runId: z.string(),
  sha256: z.string(),
  bytes: z.number(),
  content: z.string(),
});

export async function readJson<T>(path: string, schema: z.ZodType<T>): Promise<T | undefined> {
  const text = await ifExists(readFile(path, 'utf8'));
  return text === undefined ? undefined : schema.safeParse(tryParseJson(text)).data;
}

export async function writeJson(path: string, value: unknown): Promise<void> {
  const partial = `${path}.partial`;
  await rm(partial, { force: true });
  const file = await open(partial, 'wx', 0o600);
  try {
    await file.writeFile(`${JSON.stringify(value, null, 2)}\n`);
    await file.sync();
  } finally {
    await file.close();
  }
  await renameDurably(partial, path);
}

export async function digestFile(path: string, ctx: EffectContext): Promise<string | undefined> {
  const hash = createHash('sha256');
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: 1024 * 1024 })) {
      hash.update(chunk as Buffer);
      ctx.signal.throwIfAborted();
      ctx.heartbeat({ checking: path });
    }
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
  return hash.digest('hex');
}

/** Renames a file atomically and flushes its directory, so that the new name survives a crash. */
export async function renameDurably(partial: string, path: string): Promise<void> {
  await rename(partial, path);
  await flush(dirname(path));
}

export async function flush(path: string): Promise<number> {
  const file = await open(path, 'r');
  try {
    await file.sync();
    return (await file.stat()).size;
  } finally {
    await file.close();
  }
}
