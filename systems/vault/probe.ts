import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeId, ProbeClient, ProbeFacet } from '../../core/index.js';
import { messageOf } from '../../core/index.js';
import { call, type Vault, VaultError } from './client.js';
import { canaryKey, findKv, type KvPaths, listKeys, probeKeyPrefix, secretBody } from './kv.js';
import { findActive } from './status.js';

/** A run ID may contain characters that have a meaning in a path. */
const ledgerPrefix = (runId: string): string =>
  `${probeKeyPrefix}${createHash('sha256').update(runId).digest('hex').slice(0, 12)}.`;

/** Each probe write creates one secret. Vault has no transactions, so the probe has no registers. */
export function createProbe(open: (cluster: ClusterSpec, ctx: EffectContext) => Vault): ProbeFacet {
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'probe' };
  return {
    connect: (cluster) => connect(open(cluster, ctx)),
    async *readBack(cluster, runId) {
      const v = open(cluster, ctx);
      const active = await findActive(v);
      const prefix = ledgerPrefix(runId);
      for (const key of await listKeys(v, active, await findKv(v, active))) {
        const [writer, seq] = key.slice(prefix.length).split('.');
        if (key.startsWith(prefix)) yield { runId, writer: Number(writer), seq: Number(seq) };
      }
    },
  };
}

/** Creates a client that uses the active node until a request fails, and then locates the active node again. */
function connect(v: Vault): ProbeClient {
  let active: NodeId | undefined;
  let kv: KvPaths | undefined;
  return {
    async write({ runId, writer, seq }, timeoutMs) {
      let isSent = false;
      try {
        const node = (active ??= await findActive(v, 0));
        kv ??= await findKv(v, node);
        isSent = true;
        const path = `${kv.data}${ledgerPrefix(runId)}${writer}.${seq}`;
        await call(v, node, path, z.unknown(), { body: secretBody('1'), timeoutMs });
        return { kind: 'acknowledged' };
      } catch (error) {
        active = undefined;
        const hadNoEffect = !isSent || (error instanceof VaultError && error.hadNoEffect);
        return { kind: hadNoEffect ? 'refused' : 'unknown', reason: messageOf(error) };
      }
    },
    async read(timeoutMs) {
      try {
        const node = (active ??= await findActive(v, 0));
        kv ??= await findKv(v, node);
        await call(v, node, kv.data + canaryKey, z.unknown(), { timeoutMs });
        return undefined;
      } catch (error) {
        active = undefined;
        throw error;
      }
    },
    close: () => Promise.resolve(),
  };
}
