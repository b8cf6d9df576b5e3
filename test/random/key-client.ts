import { setTimeout as delay } from 'node:timers/promises';
import { until } from '../../lab/postgres/sample-cluster.js';
import { succeeds } from './world.js';

const writeIntervalMs = 100;

export interface KeyStore {
  write(node: string, key: string): Promise<unknown>;
  readKeys(node: string): Promise<string[]>;
}

export interface KeyClient {
  stop(): Promise<void>;
  /** Stops writing, and reads every acknowledged key from a node that accepts one last write. */
  verify(): Promise<{ acknowledged: number; lost: number }>;
}

/** An application of a key-value store that is independent of rollgate's probe. It tries the nodes in order. */
export function startKeyClient(nodes: readonly string[], reconnectMs: number, store: KeyStore): KeyClient {
  const ledger: string[] = [];
  let lastId = 0;
  let stopped = false;

  /** Returns the node that acknowledged the write. A write that fails has an unknown outcome, and its key is not reused. */
  async function write(): Promise<string | undefined> {
    for (const node of nodes) {
      const key = `entry-${++lastId}`;
      if (!(await succeeds(() => store.write(node, key)))) continue;
      ledger.push(key);
      return node;
    }
    return undefined;
  }

  async function keepWriting(): Promise<void> {
    while (!stopped) await delay((await write()) === undefined ? reconnectMs : writeIntervalMs);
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
      let present = new Set<string>();
      await until('a node accepts writes after the run', async () => {
        const node = await write();
        if (node !== undefined) present = new Set(await store.readKeys(node));
        return node !== undefined;
      });
      return { acknowledged: ledger.length, lost: ledger.filter((key) => !present.has(key)).length };
    },
  };
}
