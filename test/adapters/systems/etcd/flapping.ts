import { RollgateError } from '../../../../core/index.js';
import type { EtcdClient } from '../../../../adapters/systems/etcd/client.js';

/**
 * Wraps a client so that the first `times` requests matching `paths` fail with a connection error. If
 * `reachesServer` is true, etcd executes them and only the response is lost. `asked()` returns the number of
 * failures injected so far.
 */
export function flapping(
  client: EtcdClient,
  paths: RegExp,
  reachesServer: boolean,
  times: number,
): EtcdClient & { asked: () => number } {
  let count = 0;
  return {
    ...client,
    asked: () => count,
    async post(cluster, node, path, body, schema, options) {
      if (!paths.test(path) || count >= times) return client.post(cluster, node, path, body, schema, options);
      count++;
      if (reachesServer) await client.post(cluster, node, path, body, schema, options).catch(() => undefined);
      throw new RollgateError('SYSTEM_UNREACHABLE', 'the connection was cut', 'retry');
    },
  };
}
