import { setTimeout as delay } from 'node:timers/promises';
import type { Client } from 'pg';
import type { ClusterSpec } from '../../../core/index.js';
import { type CutOptions, type Link, openLink } from '../../../lab/network-cut.js';
import { until } from '../../../lab/postgres/sample-cluster.js';

/* Simulates network partitions with links, which are TCP proxies that a test can cut and restore. */

/** Opens a link to a single-node cluster and returns a cluster spec that connects through it. */
export async function behindLink(
  cluster: ClusterSpec,
  latencyMs = 0,
): Promise<{ link: Link; cluster: ClusterSpec }> {
  const [node] = cluster.nodes;
  if (!node || cluster.nodes.length > 1) throw new Error(`${cluster.name} is not of one node`);
  const link = await openLink(node.address, latencyMs);
  return { link, cluster: { ...cluster, nodes: [{ ...node, address: link.address }] } };
}

export interface Partition extends CutOptions {
  readonly links: readonly Link[];
  /** Whether stalled connections are reset when the partition ends. Otherwise they resume. */
  readonly forgotten?: boolean;
}

/** Cuts the links for 30 seconds and runs `meanwhile` during the partition. */
export async function partition(
  { links, forgotten = false, ...options }: Partition,
  meanwhile: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  for (const link of links) link.cut(options);
  const over = delay(30_000);
  try {
    await meanwhile();
    await over;
  } finally {
    for (const link of links) link.heal({ reset: forgotten });
  }
}

/** Starts a partition as soon as messages containing `texts` have passed through a link, in that order. */
export async function partitionAfter(
  { through, texts }: { through: Link; texts: readonly string[] },
  cut: Partition,
  meanwhile?: () => Promise<void>,
): Promise<void> {
  for (const text of texts.slice(0, -1)) {
    await new Promise<void>((resolve) => {
      through.whenPassed(text, resolve);
    });
  }
  const { links, forgotten, ...options } = cut;
  await new Promise<void>((resolve) => {
    through.whenPassed(texts.at(-1) ?? '', () => {
      // Cut synchronously, before the response can arrive.
      for (const link of links) link.cut(options);
      resolve();
    });
  });
  await partition({ links, ...(forgotten !== undefined && { forgotten }), ...options }, meanwhile);
}

export interface DirectWriter {
  /** Waits until 20 more writes have been acknowledged. */
  writesOn(description: string): Promise<void>;
  /** Stops writing and returns the sequence numbers of the acknowledged writes. */
  stop(): Promise<readonly number[]>;
}

/**
 * Starts a client that writes directly to the server, bypassing the links, and reconnects after errors.
 * @param statement receives the sequence number of the write as `$1`
 */
export function writeDirectly(login: () => Promise<Client>, statement: string): DirectWriter {
  const ending = new AbortController();
  const acknowledged: number[] = [];
  const run = (async () => {
    let client: Client | undefined;
    for (let number = 1; !ending.signal.aborted; number++) {
      try {
        client ??= await login();
        await client.query(statement, [number]);
        acknowledged.push(number);
      } catch {
        // A fence rejected the client. The outcome of the write is unknown, so it is not counted.
        await client?.end();
        client = undefined;
      }
      await delay(5);
    }
    await client?.end();
  })();
  return {
    async writesOn(description) {
      const before = acknowledged.length;
      await until(description, () => Promise.resolve(acknowledged.length >= before + 20));
    },
    async stop() {
      ending.abort();
      await run;
      return acknowledged;
    },
  };
}
