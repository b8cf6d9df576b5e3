import { setTimeout as delay } from 'node:timers/promises';
import { until } from '../../lab/postgres/sample-cluster.js';

const writeIntervalMs = 100;

export interface ShelfClient {
  stop(): Promise<void>;
  /** Stops writing, and reads every acknowledged key from the leader. */
  verify(): Promise<{ acknowledged: number; lost: number }>;
}

/** An application of one shard that uses neither rollgate's probe nor the adapter. It tries the addresses in order. */
export function startShelfClient(addresses: readonly string[], reconnectMs: number): ShelfClient {
  const ledger: string[] = [];
  let stopped = false;

  /** Returns `undefined` if no node accepts the request. The outcome of such a write is unknown. */
  async function send(path: string, init: RequestInit = {}): Promise<string | undefined> {
    for (const address of addresses) {
      const answer = await fetch(`http://${address}${path}`, { ...init, signal: AbortSignal.timeout(5000) })
        .then(async (response) => ({ ok: response.ok, text: await response.text() }))
        .catch(() => undefined);
      if (answer?.ok) return answer.text;
    }
    return undefined;
  }

  async function keepWriting(): Promise<void> {
    for (let id = 1; !stopped; id++) {
      const key = `entry-${id}`;
      const isAcknowledged = (await send(`/kv/${key}`, { method: 'PUT', body: 'value' })) !== undefined;
      if (isAcknowledged) ledger.push(key);
      await delay(isAcknowledged ? writeIntervalMs : reconnectMs);
    }
  }

  const writing = keepWriting();
  const stop = (): Promise<void> => {
    stopped = true;
    return writing;
  };
  return {
    stop,
    async verify() {
      await stop();
      let listing: string | undefined;
      await until(
        'the shard has a leader',
        async () => (listing = await send('/kv?prefix=entry-')) !== undefined,
      );
      const present = new Set(listing?.match(/entry-\d+/g));
      return { acknowledged: ledger.length, lost: ledger.filter((key) => !present.has(key)).length };
    },
  };
}
