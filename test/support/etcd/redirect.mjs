import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';

/**
 * This module is preloaded into a worker and redirects its connections from these ports to proxies. The
 * cluster file cannot list the proxies, because members listen on and advertise the addresses in it.
 */
const ports = new Map(Object.entries(JSON.parse(process.env.ROLLGATE_TEST_REDIRECT ?? '{}')));
const { connect } = net;

// The probe process inherits the environment, but must keep its direct connections.
if (process.argv[1]?.includes('worker-main')) {
  net.connect = (options, ...rest) => {
    const other = ports.get(String(options?.port));
    return connect(other === undefined ? options : { ...options, port: other }, ...rest);
  };
  net.createConnection = net.connect;
  syncBuiltinESMExports();
}
