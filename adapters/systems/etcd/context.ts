import type { ZodType } from 'zod';
import type { ClusterSpec, EffectContext, NodeId, SystemDependencies } from '../../../core/index.js';
import type { EtcdClient, RequestOptions } from './client.js';

export interface EtcdDeps extends Pick<SystemDependencies, 'host'> {
  readonly client: EtcdClient;
}

/** The cluster that a request is sent to. Discovery and the write probe run outside an activity and have no `ctx`. */
export interface EtcdConnection {
  readonly client: EtcdClient;
  readonly cluster: ClusterSpec;
  readonly ctx?: EffectContext;
}

/** A connection whose requests are canceled together with the calling activity. */
export type EtcdContext = Required<EtcdConnection>;

export type EtcdOperation = EtcdContext & EtcdDeps;

export const post = <T>(
  { client, cluster, ctx }: EtcdConnection,
  node: NodeId,
  path: string,
  body: unknown,
  schema: ZodType<T>,
  options?: RequestOptions,
): Promise<T> => client.post(cluster, node, path, body, schema, { signal: ctx?.signal, ...options });

/** Whether the members are containers, whose files and binaries the worker cannot access. */
export const runsInContainers = ({ host }: Pick<EtcdDeps, 'host'>, { nodes }: ClusterSpec): boolean =>
  nodes.every((node) => host(node).has('template'));
