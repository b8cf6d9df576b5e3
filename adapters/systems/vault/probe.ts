import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeId, ProbeClient, ProbeFacet } from '../../../core/index.js';
import { messageOf } from '../../../core/index.js';
import { call, type Vault, VaultError } from './client.js';
import { canaryKey, findKv, type KvPaths, listKeys, probeKeyPrefix, readSecret, secretBody } from './kv.js';
import { findActive } from './status.js';

/** A run ID may contain characters that have a meaning in a path. */
const ledgerPrefix = (runId: string): string =>
  `${probeKeyPrefix}${createHash('sha256').update(runId).digest('hex').slice(0, 12)}.`;

/**
 * Vault has no bulk deletion, so one secret records a range of consecutive writes: its name has the first sequence
 * number, and its value the last. A write extends a range only after reading back the previous write, so a lost write
 * leaves a gap. Vault has no transactions, so the probe has no registers.
 */
export function createProbe(open: (cluster: ClusterSpec, ctx: EffectContext) => Vault): ProbeFacet {
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'probe' };
  return {
    connect: (cluster) => connect(open(cluster, ctx)),
    async *readBack(cluster, runId) {
      const v = open(cluster, ctx);
      const active = await findActive(v);
      const prefix = ledgerPrefix(runId);
      const kv = await findKv(v, active);
      for (const key of (await listKeys(v, active, kv)).filter((name) => name.startsWith(prefix))) {
        const [writer, first] = key.slice(prefix.length).split('.');
        const last = Number(await readSecret(v, active, kv.data + key));
        for (let seq = Number(first); seq <= last; seq++) yield { runId, writer: Number(writer), seq };
      }
    },
  };
}

/** Creates a client that uses the active node until a request fails, and then locates the active node again. */
function connect(v: Vault): ProbeClient {
  let active: NodeId | undefined;
  let kv: KvPaths | undefined;
  let range: string | undefined;
  return {
    async write({ runId, writer, seq }, timeoutMs) {
      let isSent = false;
      try {
        const node = (active ??= await findActive(v, 0));
        kv ??= await findKv(v, node);
        if (range === undefined || (await readSecret(v, node, range, { timeoutMs })) !== String(seq - 1))
          range = `${kv.data}${ledgerPrefix(runId)}${writer}.${seq}`;
        isSent = true;
        await call(v, node, range, z.unknown(), { body: secretBody(String(seq)), timeoutMs });
        return { kind: 'acknowledged' };
      } catch (error) {
        active = undefined;
        // The failed write may still arrive, and must not overwrite a later one.
        range = undefined;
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
