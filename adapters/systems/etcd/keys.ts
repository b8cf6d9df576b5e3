import { z } from 'zod';
import type { ClusterSpec, NodeId } from '../../../core/index.js';
import { fromBase64, toBase64, type RequestOptions, settingsOf } from './client.js';
import { type EtcdConnection, post } from './context.js';

const Range = z.looseObject({
  kvs: z.array(z.looseObject({ key: z.string(), value: z.string().default('') })).default([]),
  more: z.boolean().default(false),
});

export interface KeyPage {
  readonly kvs: readonly { readonly key: string; readonly value: string }[];
  /** Whether the range contains more keys after this page. */
  readonly more: boolean;
}

/** See https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/#message-rangerequest-apietcdserverpbrpcproto. */
export async function readRange(
  etcd: EtcdConnection,
  node: NodeId,
  { key, end, limit, keysOnly = false, serializable = false }: KeyRange,
  options?: RequestOptions,
): Promise<KeyPage> {
  const body = {
    key: toBase64(key),
    range_end: end && toBase64(end),
    limit,
    keys_only: keysOnly,
    serializable,
  };
  const page = await post(etcd, node, '/v3/kv/range', body, Range, options);
  return {
    kvs: page.kvs.map((kv) => ({ key: fromBase64(kv.key), value: fromBase64(kv.value) })),
    more: page.more,
  };
}

/**
 * Returns the key that marks `settings.scratchPrefix` as owned by rollgate. The `~` sorts it after rollgate's
 * other keys, so that it is deleted last.
 */
export const ownerKey = (cluster: ClusterSpec): string => `${settingsOf(cluster).scratchPrefix}~owner`;

/**
 * Returns the exclusive end of the range of keys that start with `prefix`, whose last character must be
 * ASCII.
 */
export const prefixEnd = (prefix: string): string =>
  prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);

/** Returns the smallest key that sorts after `key`. */
export const keyAfter = (key: string): string => `${key}\0`;

export interface KeyRange {
  readonly key: string;
  /** The exclusive end of the range. If omitted, only `key` is read. */
  readonly end?: string;
  readonly limit?: number;
  readonly keysOnly?: boolean;
  /** Reads the member's local data, which may be stale. By default, the read is linearizable. */
  readonly serializable?: boolean;
}
