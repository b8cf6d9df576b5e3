import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, readFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { z } from 'zod';
import { type Backup, type ClusterSpec, type EffectContext, RollgateError } from '../core/index.js';
import { errorCode, ifExists } from '../util/errors.js';
import { jsonIn } from '../util/json.js';

/**
 * A backup that an earlier call of this run has made: a file has its name only once it is whole and has been looked at, and
 * the record beside it says what was found then.
 * @throws BACKUP_UNVERIFIED when another file is in its place
 */
export async function keptBackup(
  cluster: ClusterSpec,
  path: string,
  ctx: EffectContext,
): Promise<Backup | undefined> {
  const sha256 = await digestFile(path, ctx);
  if (sha256 === undefined) return undefined;
  const record = await readJson(`${path}.json`, BackupRecord);
  if (record?.sha256 !== sha256 || record.cluster !== cluster.name || record.runId !== ctx.runId) {
    const whose =
      record === undefined
        ? 'its metadata file is missing or invalid'
        : `its metadata refers to cluster ${record.cluster}, run ${record.runId}, digest ${record.sha256}`;
    throw new RollgateError(
      'BACKUP_UNVERIFIED',
      `${path} already exists (digest ${sha256}) and is not a backup from this run: ${whose}`,
      `Move ${path} elsewhere, then retry.`,
    );
  }
  return { path, sha256, bytes: record.bytes, content: record.content };
}

/** Give a whole file its name, with a record by which {@link keptBackup} knows it. */
export async function publishBackup(
  cluster: ClusterSpec,
  partial: string,
  { path, ...found }: Backup,
  ctx: EffectContext,
): Promise<Backup> {
  const { sha256, bytes, content } = found;
  await writeJson(`${path}.json`, { cluster: cluster.name, runId: ctx.runId, sha256, bytes, content });
  await publish(partial, path);
  return { path, sha256, bytes, content };
}

/** What was found when it was made, beside it in `<path>.json`. */
const BackupRecord = z.strictObject({
  cluster: z.string(),
  runId: z.string(),
  sha256: z.string(),
  bytes: z.number(),
  content: z.string(),
});

/** @returns `undefined` when there is none, or none that can be understood */
export async function readJson<T>(path: string, schema: z.ZodType<T>): Promise<T | undefined> {
  const text = await ifExists(readFile(path, 'utf8'));
  return text === undefined ? undefined : schema.safeParse(jsonIn(text)).data;
}

/** Atomic and flushed. */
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
  await publish(partial, path);
}

/** @returns `undefined` when there is no such file */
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

/** Give a finished file its name, so that it is there as a whole or not at all. */
export async function publish(partial: string, path: string): Promise<void> {
  await rename(partial, path);
  await flush(dirname(path));
}

/** Flushes a file or directory to disk and returns its size. */
export async function flush(path: string): Promise<number> {
  const file = await open(path, 'r');
  try {
    await file.sync();
    return (await file.stat()).size;
  } finally {
    await file.close();
  }
}
