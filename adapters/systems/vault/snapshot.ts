import { randomUUID } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { type Backup, RollgateError } from '../../../core/index.js';
import { digestFile, findExistingBackup, flush, publishBackup } from '../backup-file.js';
import { orUnknown } from '../failures.js';
import { send, type Vault } from './client.js';
import { findActive } from './status.js';

const downloadMs = 600_000;

/** Saves a Raft snapshot in the format of `vault operator raft snapshot save`. */
export async function saveSnapshot(v: Vault, path: string): Promise<Backup> {
  const existing = await findExistingBackup(v.cluster, path, v.ctx);
  if (existing) return existing;
  const active = await findActive(v);
  const partial = `${path}.partial-${randomUUID()}`;
  await mkdir(dirname(path), { recursive: true });
  try {
    const response = await send(v, active, 'sys/storage/raft/snapshot', { timeoutMs: downloadMs });
    await pipeline(response, createWriteStream(partial, { mode: 0o600 }));
    const check = await orUnknown(
      pipeline(createReadStream(partial), createGunzip(), requireSealedChecksums),
      v.ctx,
    );
    if (check.kind === 'unknown')
      throw new RollgateError(
        'BACKUP_UNVERIFIED',
        `the Raft snapshot from ${active} is incomplete: ${check.reason}`,
        `Check the server log on ${active} and its access to the seal, then retry.`,
      );
    const [bytes, sha256 = ''] = [await flush(partial), await digestFile(partial, v.ctx)];
    return await publishBackup(
      v.cluster,
      partial,
      { path, bytes, sha256, content: `Raft snapshot of ${active}` },
      v.ctx,
    );
  } finally {
    await rm(partial, { force: true });
  }
}

/** If the seal fails during the download, Vault has already sent HTTP 200 and omits the last file of the archive. */
async function requireSealedChecksums(archive: AsyncIterable<Buffer>): Promise<void> {
  let tail = Buffer.alloc(0);
  for await (const chunk of archive) tail = Buffer.concat([tail.subarray(-16_384), chunk]);
  if (!tail.includes('SHA256SUMS.sealed')) throw new Error('SHA256SUMS.sealed is missing');
}
