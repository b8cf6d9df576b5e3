import { type KeyClient, startKeyClient } from './key-client.js';

/** An application of one shard that uses neither rollgate's probe nor the adapter. */
export const startShelfClient = (addresses: readonly string[], reconnectMs: number): KeyClient =>
  startKeyClient(addresses, reconnectMs, {
    write: (address, key) => send(address, `/kv/${key}`, { method: 'PUT', body: 'value' }),
    readKeys: async (address) => (await send(address, '/kv?prefix=entry-')).match(/entry-\d+/g) ?? [],
  });

async function send(address: string, path: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(`http://${address}${path}`, { ...init, signal: AbortSignal.timeout(5000) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${address}: ${response.status} ${text}`);
  return text;
}
