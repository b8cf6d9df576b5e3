import { createRequire } from 'node:module';
import type * as Protobuf from 'protobufjs';

/*
 * Encodes and decodes the few etcd messages that are not available as JSON: the HashKV call of releases
 * before 3.5.10, and the WAL header that contains the member ID.
 */

/** The fields that rollgate uses from etcd's `rpc.proto`, `etcdserver.proto` and `walpb/record.proto`. */
const definitions = `
  syntax = "proto3";
  message ResponseHeader { int64 revision = 3; }
  message HashKVRequest { int64 revision = 1; }
  message HashKVResponse { ResponseHeader header = 1; uint32 hash = 2; int64 compact_revision = 3; }
  message Record { int64 type = 1; bytes data = 3; }
  message Metadata { uint64 NodeID = 1; }`;

type MessageName = 'HashKVRequest' | 'HashKVResponse' | 'Record' | 'Metadata';

let root: Protobuf.Root | undefined;

/** Loads the library on first use, because most commands and the write probe never need it. */
function messageType(name: MessageName): Protobuf.Type {
  const load = () => createRequire(import.meta.url)('protobufjs') as typeof Protobuf;
  root ??= load().parse(definitions, { keepCase: true }).root;
  return root.lookupType(name);
}

export const encodeMessage = (name: MessageName, fields: object): Buffer =>
  Buffer.from(messageType(name).encode(fields).finish());

/** Returns 64-bit integers as decimal strings, as etcd's gateway does, so that IDs stay exact. */
export function decodeMessage(name: MessageName, bytes: Buffer): Record<string, unknown> {
  const type = messageType(name);
  return type.toObject(type.decode(bytes), { longs: String });
}
