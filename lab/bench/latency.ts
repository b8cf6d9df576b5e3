import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket, type TcpNetConnectOpts } from 'node:net';
import { machineAddress } from '../machines/machine.js';

/* Adds network latency to benchmarks with TCP relays, because the test host's kernel may lack `netem`. */

interface Relay {
  readonly port: number;
  close(): void;
}

/** Forwards connections to `target`, and delays the data in each direction by half a round trip. */
async function startRelay(host: string, target: TcpNetConnectOpts, roundTripMs: number): Promise<Relay> {
  const sockets = new Set<Socket>();
  const forward = (from: Socket, to: Socket): void => {
    sockets.add(from.setNoDelay());
    // A connection that fails is also closed, which the `close` handler passes on.
    from.on('error', () => undefined);
    from.on('data', (data) => setTimeout(() => to.write(data), roundTripMs / 2));
    from.on('close', () => setTimeout(() => to.end(), roundTripMs / 2));
    from.on('close', () => sockets.delete(from));
  };
  const server = createServer({ pauseOnConnect: true }, (client) => {
    const upstream = connect(target);
    forward(client, upstream);
    forward(upstream, client);
    // The kernel has accepted the connection immediately, so add the round trip of the TCP handshake.
    setTimeout(() => client.resume(), roundTripMs);
  });
  await once(server.listen(0, host), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Calls `body` with an address at which every request to the current Temporal server takes `roundTripMs` longer. */
export async function withDistantTemporal<T>(
  roundTripMs: number,
  body: (address: string) => Promise<T>,
): Promise<T> {
  const { hostname: host, port } = new URL(`tcp://${process.env['TEMPORAL_ADDRESS'] ?? ''}`);
  const relay = await startRelay('127.0.0.1', { host, port: Number(port) }, roundTripMs);
  try {
    return await body(`127.0.0.1:${relay.port}`);
  } finally {
    relay.close();
  }
}

/** SSH, PostgreSQL and Patroni's REST API. The application's connections to PgBouncer are not delayed. */
const delayedPorts = [22, 5432, 8008];
/** The relays connect from this address, which exempts their own connections from the redirection. */
const relayAddress = machineAddress(253);

/**
 * Adds a round trip to the connections that are opened to the four test machines while `body` runs. Traffic
 * between the machines is not delayed. The rules apply only within the network namespace of `lab.sh`.
 */
export async function withDistantMachines<T>(roundTripMs: number, body: () => Promise<T>): Promise<T> {
  const targets = [1, 2, 3, 4].flatMap((n) =>
    delayedPorts.map((port) => ({ host: machineAddress(n), port })),
  );
  execFileSync('ip', ['address', 'replace', `${relayAddress}/32`, 'dev', 'lab']);
  const relays = await Promise.all(
    targets.map(async (target) => ({
      target,
      relay: await startRelay(relayAddress, { ...target, localAddress: relayAddress }, roundTripMs),
    })),
  );
  const rules = relays.map(
    ({ target: { host, port }, relay }) =>
      `ip saddr != ${relayAddress} ip daddr ${host} tcp dport ${port} dnat to ${relayAddress}:${relay.port}`,
  );
  execFileSync('nft', ['-f', '-'], {
    input: `table ip latency { chain output { type nat hook output priority -100\n${rules.join('\n')}\n}\n}\n`,
  });
  try {
    return await body();
  } finally {
    execFileSync('nft', ['delete', 'table', 'ip', 'latency']);
    for (const { relay } of relays) relay.close();
  }
}
