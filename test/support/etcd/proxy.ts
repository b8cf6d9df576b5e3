import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

/** A TCP proxy that can reset its connections at any time. */
export interface Proxy {
  readonly port: number;
  /**
   * Resets every connection and rejects new ones until `restore`.
   * @returns the number of connections reset
   */
  cut(): number;
  restore(): void;
  close(): Promise<void>;
}

export async function createProxy(target: number): Promise<Proxy> {
  const open = new Set<Socket>();
  let down = false;
  const server = createServer((client) => {
    if (down) {
      client.resetAndDestroy();
      return;
    }
    const upstream = connect(target, '127.0.0.1');
    open.add(client);
    const end = (): void => {
      open.delete(client);
      client.destroy();
      upstream.destroy();
    };
    for (const socket of [client, upstream]) socket.on('error', end).on('close', end);
    client.pipe(upstream).pipe(client);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const cut = (): number => {
    down = true;
    const found = [...open];
    for (const socket of found) socket.resetAndDestroy();
    return found.length;
  };
  return {
    port: (server.address() as AddressInfo).port,
    cut,
    restore: () => void (down = false),
    close: async () => {
      cut();
      server.close();
      await once(server, 'close');
    },
  };
}

/**
 * Cuts and restores the proxies repeatedly until `stop` is aborted.
 * @returns the number of connections reset
 */
export async function flap(proxies: readonly Proxy[], stop: AbortSignal): Promise<number> {
  let cuts = 0;
  while (!stop.aborted) {
    for (const proxy of proxies) cuts += proxy.cut();
    await delay(120);
    for (const proxy of proxies) proxy.restore();
    await delay(350);
  }
  return cuts;
}
