import { createServer, connect, type AddressInfo, type Socket } from 'node:net';

/** The behavior of a simulated network partition. */
export interface CutOptions {
  /**
   * `silent` (the default) stops all traffic without an error: sockets stay open, and new connections get no
   * response. `reset` resets all existing and new connections.
   */
  readonly kind?: 'silent' | 'reset';
  /** Affects only connections whose first bytes contain this text, such as an application name. */
  readonly of?: string;
}

/** A TCP proxy in front of one server, with which tests simulate network partitions. */
export interface Link {
  /** The proxy's `host:port`. */
  readonly address: string;
  cut(options?: CutOptions): void;
  /**
   * Ends the partition. Stalled connections continue, as after a short outage. With `reset`, they are reset,
   * as by a router that has lost their state.
   */
  heal(options?: { reset?: boolean }): void;
  /** Calls `act` once, immediately after forwarding client data that contains `text`. */
  whenPassed(text: string, act: () => void): void;
  close(): Promise<void>;
}

interface SocketPair {
  readonly client: Socket;
  readonly server: Socket;
  /** The first chunk that the client sent. */
  hello?: Buffer;
  /** The last bytes forwarded, because a watched text can span two chunks. */
  tail: Buffer;
  /** One socket closed during the partition, and its peer has not been closed yet. */
  closePending: boolean;
}

/**
 * Open a TCP proxy on a free local port to the server at `address` (`host:port`).
 * @param latencyMs how long each response of the server is delayed
 */
export async function openLink(address: string, latencyMs = 0): Promise<Link> {
  const colon = address.lastIndexOf(':');
  const target = { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
  const pairs = new Set<SocketPair>();
  const watched = new Map<string, () => void>();
  let partition: CutOptions | undefined;

  const isCut = ({ hello }: SocketPair): boolean =>
    partition !== undefined && (partition.of === undefined || hello?.includes(partition.of) === true);
  /** Applies the current partition to a connection. Pausing its sockets stops the traffic. */
  const apply = (pair: SocketPair): void => {
    const cut = isCut(pair);
    if (cut && partition?.kind === 'reset') {
      reset(pair);
      return;
    }
    for (const socket of [pair.client, pair.server]) {
      if (cut) socket.pause();
      else socket.resume();
    }
    if (!cut && pair.closePending) reset(pair);
  };
  const reset = (pair: SocketPair): void => {
    pairs.delete(pair);
    pair.client.resetAndDestroy();
    pair.server.resetAndDestroy();
  };
  const notifyWatchers = (pair: SocketPair, chunk: Buffer): void => {
    if (watched.size === 0) return;
    const data = Buffer.concat([pair.tail, chunk]);
    pair.tail = data.subarray(-64);
    for (const [text, act] of [...watched]) {
      if (!data.includes(text)) continue;
      watched.delete(text);
      act();
    }
  };
  const forward = (pair: SocketPair, from: Socket, to: Socket, chunk: Buffer): void => {
    // A closed socket never drains, so its peer would stay paused and never close.
    if (!to.writable) return;
    if (to.write(chunk)) return;
    from.pause();
    // Delayed chunks keep arriving after the pause, and need only one listener.
    if (to.listenerCount('drain') === 0) to.once('drain', () => !isCut(pair) && from.resume());
  };

  // Timers of equal duration fire in order, so the stream stays intact.
  const delayed = (act: () => void): void => {
    if (latencyMs === 0) act();
    else setTimeout(act, latencyMs);
  };

  const listener = createServer({ noDelay: true }, (client) => {
    const server = connect({ ...target, noDelay: true });
    const pair: SocketPair = { client, server, tail: Buffer.alloc(0), closePending: false };
    pairs.add(pair);
    client.on('data', (chunk: Buffer) => {
      if (!pair.hello) {
        pair.hello = chunk;
        apply(pair);
      }
      if (!pairs.has(pair)) return;
      forward(pair, client, server, chunk);
      notifyWatchers(pair, chunk);
    });
    server.on('data', (chunk: Buffer) => {
      delayed(() => forward(pair, server, client, chunk));
    });
    for (const [socket, peer] of [
      [client, server],
      [server, client],
    ] as const) {
      // A `close` event follows every error and handles it.
      socket.on('error', () => undefined);
      socket.on('close', (broken) =>
        delayed(() => {
          if (isCut(pair)) pair.closePending = true;
          else if (broken) reset(pair);
          else {
            pairs.delete(pair);
            peer.end();
          }
        }),
      );
    }
    apply(pair);
  });
  await new Promise<void>((resolve, reject) => {
    listener.once('error', reject);
    listener.listen(0, '127.0.0.1', resolve);
  });
  const { port } = listener.address() as AddressInfo;

  return {
    address: `127.0.0.1:${port}`,
    cut(options = {}) {
      partition = options;
      for (const pair of [...pairs]) apply(pair);
    },
    heal({ reset: shouldReset = false } = {}) {
      const silent = [...pairs].filter(isCut);
      partition = undefined;
      for (const pair of silent) {
        if (shouldReset) reset(pair);
        else apply(pair);
      }
    },
    whenPassed(text, act) {
      watched.set(text, act);
    },
    close() {
      for (const pair of [...pairs]) reset(pair);
      return new Promise((resolve) => {
        listener.close(() => {
          resolve();
        });
      });
    },
  };
}
