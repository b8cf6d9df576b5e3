import type { NodeId, SystemDependencies } from '../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../core/index.js';
import { settingsOf } from '../program/adapter.js';
import type { BuiltInAdapter, BuiltInRequest } from '../program/built-in.js';
import { hashTagOf, readTopology } from './cluster-mode.js';
import type { Call, Command } from './connection.js';
import { bind, findPeer, type Product, type Valkey } from './context.js';
import { monitoredName } from './sentinel.js';

/*
 * Stores the canary and probe writes of a group in one sorted set. Each member has the form `key value`, so
 * reading a prefix is a range query and the keyspace is never scanned.
 */

export const testKey = (tag = 0): string => `rollgate:{${tag}}`;

/** The number of members for each command, which blocks the server while it runs. */
const pageSize = 1000;

interface Route {
  readonly primary: NodeId;
  readonly key: string;
}

export function createTestKeys(product: Product, deps: SystemDependencies): BuiltInAdapter {
  // Like an application's client, each caller keeps using a primary until a request fails.
  const routes = new WeakMap<AbortSignal, Map<NodeId, Route>>();
  const open = ({ cluster, signal }: BuiltInRequest): Valkey =>
    bind(
      product,
      deps,
      { ...cluster, settings: settingsOf(cluster).parameters },
      { signal, heartbeat: () => undefined, runId: 'test-keys' },
    );

  async function onPrimary<T>(
    request: BuiltInRequest,
    use: (call: Call, key: string) => Promise<T>,
  ): Promise<T> {
    const { node, signal, withinMs } = request;
    const v = open(request);
    const cache = routes.get(signal) ?? new Map<NodeId, Route>();
    routes.set(signal, cache);
    const route = cache.get(node) ?? (await findRoute(v, node));
    cache.delete(node);
    const result = await v.onNode(route.primary, (call) => use(call, route.key), withinMs);
    cache.set(node, route);
    return result;
  }

  return {
    write: (request, { entries }) =>
      onPrimary(request, async (call, key) => {
        const commands = entries.flatMap(([name, value]): Command[] => [
          ['ZREMRANGEBYLEX', key, `[${name} `, `(${name}!`],
          ['ZADD', key, 0, `${name} ${value}`],
        ]);
        await transact(call, commands);
        return { acknowledged: true };
      }),

    async read(request, { prefix, stale }) {
      // A write without effect makes the read wait during a switchover and fail on a replica, so it is never stale.
      if (!stale)
        return onPrimary(request, (call, key) =>
          readPrefix(key, prefix, (range) => transact(call, [['ZREMRANGEBYLEX', key, '(!', '(!'], range])),
        );
      const v = open(request);
      const key = v.settings.clusterMode ? (await findRoute(v, request.node)).key : testKey();
      return v.onNode(request.node, async (call) => {
        if (v.settings.clusterMode) await call('READONLY');
        return readPrefix(key, prefix, (range) => call(...range));
      });
    },

    erase: (request) =>
      onPrimary(request, async (call, key) => {
        await call('UNLINK', key);
        return {};
      }),
  };
}

/** Locates the primary as an application would: through the cluster or the Sentinels, or else by trying the node. */
async function findRoute(v: Valkey, node: NodeId): Promise<Route> {
  const { clusterMode, sentinel } = v.settings;
  const { group } = nodeSpec(v.cluster, node);
  const notFound = (reason: string): RollgateError =>
    new RollgateError(
      'SYSTEM_REFUSED',
      `could not locate the primary of group ${group}: ${reason}`,
      'Check the cluster with rollgate doctor.',
    );
  if (clusterMode) {
    const { owner } = await readTopology(v, node);
    if (owner?.node === undefined) throw notFound(`${node} reports no listed node that owns the hash slots`);
    return { primary: owner.node, key: testKey(hashTagOf(owner)) };
  }
  if (!sentinel) return { primary: node, key: testKey() };
  const query = (call: Call) =>
    call<string[] | null>('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', monitoredName(v, group));
  const reply = await Promise.any(sentinel.addresses.map((address) => v.onSentinel(address, query))).catch(
    (error: unknown) => {
      throw notFound((error as AggregateError).errors.join('; '));
    },
  );
  const primary = await findPeer(v, reply?.[0], reply?.[1]);
  if (primary.node === undefined) throw notFound('Sentinel reports no node of the cluster file');
  return { primary: primary.node, key: testKey() };
}

async function transact(call: Call, commands: readonly Command[]): Promise<unknown> {
  await call('MULTI');
  const [, replies] = await Promise.all([
    Promise.all(commands.map((c) => call(...c))),
    call<unknown[]>('EXEC'),
  ]);
  const error = replies.find((reply) => reply instanceof Error);
  if (error)
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `a test write failed: ${error.message}`,
      'Make sure that no application uses keys that start with rollgate:.',
    );
  return replies.at(-1);
}

async function readPrefix(
  key: string,
  prefix: string,
  send: (range: Command) => Promise<unknown>,
): Promise<{ entries: [string, string][] }> {
  const entries: [string, string][] = [];
  for (;;) {
    const last = entries.at(-1);
    const from = last ? `[${last[0]}!` : `[${prefix}`;
    const page = (await send([
      'ZRANGE',
      key,
      from,
      `(${prefix}~`,
      'BYLEX',
      'LIMIT',
      0,
      pageSize,
    ])) as string[];
    entries.push(...page.map((member) => member.split(' ') as [string, string]));
    if (page.length < pageSize) return { entries };
  }
}
