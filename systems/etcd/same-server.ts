import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeHost,
  messageOf,
  type Obstacle,
  otherServerAt,
} from '../../core/index.js';
import { hostUnreadable } from '../../core/plan/refusals.js';
import type { Answer } from './answer.js';
import { settingsOf } from './client.js';
import { DataDirectory } from '../data-directory.js';
import { hex } from './member-list.js';
import { logOf } from './process.js';
import { decodeMessage } from './protobuf.js';

/**
 * Whether the member that answers is the one whose data the host has; a copy of its data directory is not told from it.
 *
 * @returns why the host would not stop the member that answers, or write its data; `undefined`: it would
 */
export async function whyNotOnHost(
  host: NodeHost,
  { spec, status }: Answer,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<Obstacle | undefined> {
  if (!status) return undefined;
  const answering = hex(status.memberId);
  const answers = `member ${answering} responds at ${spec.address}`;
  try {
    const headIn = (directory: string) =>
      host.files.readHead({ directory, suffix: walSuffix, bytes: headBytes }, ctx);
    const declared = settingsOf(cluster).args.findLast((a) => a.startsWith(walFlag));
    let directory = declared?.slice(walFlag.length) ?? join('member', 'wal');
    let why = `${directory} contains no WAL files`;
    let head = await headIn(directory).catch((error: unknown) => {
      why = messageOf(error);
      return undefined;
    });
    if (!head) {
      // It may be set by a variable or in a file.
      directory = (await logOf(host, cluster, ctx)) ?? directory;
      head = await headIn(directory);
    }
    if (!head) throw new Error(why);
    const found = ownId(head);
    if (found === undefined) throw new Error('the WAL header contains no member ID');
    return found === answering
      ? undefined
      : otherServerAt(
          spec.id,
          `${answers}, but the data of ${spec.id} in ${directory.startsWith('/') ? directory : (DataDirectory.parse(spec.host) ?? 'its data directory')} belongs to member ${found}`,
        );
  } catch (error) {
    const message = `${answers}, but rollgate could not verify that this member uses the data directory of ${spec.id}: ${messageOf(error)}`;
    return { ...otherServerAt(spec.id, message), cause: hostUnreadable };
  }
}

const walFlag = '--wal-dir=';
const walSuffix = '.wal';

/** A record and its length: more than two small records take. */
const headBytes = 4096;
const lengthBytes = 8;
const metadataRecord = '1';

/**
 * Which member the data directory is, as etcd writes ids in its log: from the record at the head of each file of the
 * write-ahead log. The list of members alone does not say it, and a member that was removed is not in it.
 * https://etcd.io/docs/v3.6/learning/persistent-storage-files/, layout in
 * https://github.com/etcd-io/etcd/blob/main/server/storage/wal/encoder.go.
 * @throws Error when there is no log, or none that can be read
 */
export async function memberIn(directory: string): Promise<string> {
  const logs = (await readdir(directory)).filter((name) => name.endsWith(walSuffix)).sort();
  const last = logs.at(-1);
  if (last === undefined) throw new Error(`${directory} contains no WAL files`);
  const file = await open(join(directory, last), 'r');
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(headBytes), 0, headBytes, 0);
    const id = ownId(buffer.subarray(0, bytesRead));
    if (id !== undefined) return id;
    throw new Error(`the header of WAL file ${last} contains no member ID`);
  } finally {
    await file.close();
  }
}

function ownId(head: Buffer): string | undefined {
  let at = 0;
  // The first record is a checksum, the second the metadata.
  for (let i = 0; i < 2 && at + lengthBytes <= head.length; i++) {
    const length = head.readBigInt64LE(at);
    const bytes = Number(BigInt.asUintN(56, length));
    const padding = length < 0n ? Number((BigInt.asUintN(64, length) >> 56n) & 7n) : 0;
    const { type, data } = decodeMessage('Record', head.subarray(at + lengthBytes, at + lengthBytes + bytes));
    if (type === metadataRecord && Buffer.isBuffer(data)) {
      const { NodeID } = decodeMessage('Metadata', data);
      return typeof NodeID === 'string' ? hex(NodeID) : undefined;
    }
    at += lengthBytes + bytes + padding;
  }
  return undefined;
}
