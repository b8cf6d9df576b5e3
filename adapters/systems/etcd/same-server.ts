import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeHost,
  messageOf,
  type Obstacle,
  otherServerAt,
} from '../../../core/index.js';
import { hostUnreadable } from '../../../core/plan/refusals.js';
import type { MemberReport } from './member-reports.js';
import { settingsOf } from './client.js';
import { DataDirectory } from '../data-directory.js';
import { hex } from './member-list.js';
import { findWalDirectory } from './process.js';
import { decodeMessage } from './protobuf.js';

/**
 * Verifies that the member at a node's address owns the data directory on the node's host, by comparing its
 * ID with the WAL header. Otherwise, rollgate would observe one server and stop or modify another. The check
 * cannot distinguish a data directory from a copy of it.
 * @returns A blocker, or undefined if the IDs match or the member is not responding.
 */
export async function whyNotOnHost(
  host: NodeHost,
  { spec, status }: MemberReport,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<Obstacle | undefined> {
  if (!status) return undefined;
  const respondingId = hex(status.memberId);
  const finding = `member ${respondingId} responds at ${spec.address}`;
  try {
    const readWalHead = (directory: string) =>
      host.files.readHead({ directory, suffix: walSuffix, bytes: headBytes }, ctx);
    const declared = settingsOf(cluster).args.findLast((a) => a.startsWith(walFlag));
    let directory = declared?.slice(walFlag.length) ?? join('member', 'wal');
    let reason = `${directory} contains no WAL files`;
    let head = await readWalHead(directory).catch((error: unknown) => {
      reason = messageOf(error);
      return undefined;
    });
    if (!head) {
      // The WAL directory may be set in the environment or a configuration file, so check which files the
      // process has open.
      directory = (await findWalDirectory(host, cluster, ctx)) ?? directory;
      head = await readWalHead(directory);
    }
    if (!head) throw new Error(reason);
    const storedId = parseMemberId(head);
    if (storedId === undefined) throw new Error('the WAL header contains no member ID');
    return storedId === respondingId
      ? undefined
      : otherServerAt(
          spec.id,
          `${finding}, but the data of ${spec.id} in ${directory.startsWith('/') ? directory : (DataDirectory.parse(spec.host) ?? 'its data directory')} belongs to member ${storedId}`,
        );
  } catch (error) {
    const message = `${finding}, but rollgate could not verify that this member uses the data directory of ${spec.id}: ${messageOf(error)}`;
    // An unverified member also blocks the run. With this cause, the plan hides the blocker if it already
    // reports missing permissions on the host.
    return { ...otherServerAt(spec.id, message), cause: hostUnreadable };
  }
}

const walFlag = '--wal-dir=';
const walSuffix = '.wal';

/** This many bytes are enough for the first two WAL records and their length prefixes. */
const headBytes = 4096;
const lengthBytes = 8;
const metadataRecord = '1';

/**
 * Returns the hexadecimal ID of the member that owns a local WAL directory. The stored member list does not
 * identify its owner, and omits a removed member. See
 * https://etcd.io/docs/v3.6/learning/persistent-storage-files/.
 * @throws Error if there is no readable WAL file.
 */
export async function readWalMemberId(directory: string): Promise<string> {
  const walFiles = (await readdir(directory)).filter((name) => name.endsWith(walSuffix)).sort();
  const last = walFiles.at(-1);
  if (last === undefined) throw new Error(`${directory} contains no WAL files`);
  const file = await open(join(directory, last), 'r');
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(headBytes), 0, headBytes, 0);
    const id = parseMemberId(buffer.subarray(0, bytesRead));
    if (id !== undefined) return id;
    throw new Error(`the header of WAL file ${last} contains no member ID`);
  } finally {
    await file.close();
  }
}

/**
 * Extracts the member ID from the start of a WAL file. Each record has a 64-bit prefix whose low 56 bits are
 * its length. If the top bit is set, bits 56 to 58 give the padding. See
 * https://github.com/etcd-io/etcd/blob/main/server/storage/wal/encoder.go.
 */
function parseMemberId(head: Buffer): string | undefined {
  let offset = 0;
  // The first record is a checksum, the second the metadata.
  for (let i = 0; i < 2 && offset + lengthBytes <= head.length; i++) {
    const length = head.readBigInt64LE(offset);
    const bytes = Number(BigInt.asUintN(56, length));
    const padding = length < 0n ? Number((BigInt.asUintN(64, length) >> 56n) & 7n) : 0;
    const record = head.subarray(offset + lengthBytes, offset + lengthBytes + bytes);
    const { type, data } = decodeMessage('Record', record);
    if (type === metadataRecord && Buffer.isBuffer(data)) {
      const { NodeID } = decodeMessage('Metadata', data);
      return typeof NodeID === 'string' ? hex(NodeID) : undefined;
    }
    offset += lengthBytes + bytes + padding;
  }
  return undefined;
}
