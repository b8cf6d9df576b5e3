import { z } from 'zod';
import type { ClusterSpec, NodeId, SecretResolver } from '../../../core/index.js';
import { EtcdError, isAuthError } from './errors.js';
import { EtcdSettings } from './settings.js';

const Authenticated = z.looseObject({ token: z.string() });
const notEnabled = 'etcdserver: authentication is not enabled';

/** Resolves to undefined if no credentials are configured or authentication is disabled. */
export type Token = Promise<string | undefined>;

export interface Logins {
  /** Returns the cluster's token, which is valid on every member. Concurrent callers share one login. */
  token(cluster: ClusterSpec, node: NodeId): Token;
  /** Evicts a token that a member has rejected, unless it was already replaced. */
  forget(cluster: ClusterSpec, token: Token): void;
}

/** `password` is a secret reference, not the secret. */
const cacheKey = (cluster: ClusterSpec): string => {
  const { user, password } = EtcdSettings.parse(cluster.settings);
  return JSON.stringify([cluster.name, user, password]);
};

/** @param authenticate Sends a login request to one member. */
export function createLogins(
  secrets: SecretResolver,
  authenticate: (cluster: ClusterSpec, node: NodeId, body: object) => Promise<unknown>,
): Logins {
  const tokens = new Map<string, Token>();
  const forget = (cluster: ClusterSpec, token: Token): void => {
    if (tokens.get(cacheKey(cluster)) === token) tokens.delete(cacheKey(cluster));
  };

  const logIn = async (cluster: ClusterSpec, node: NodeId): Token => {
    const { user, password } = EtcdSettings.parse(cluster.settings);
    if (user === undefined || password === undefined) return undefined;
    const body = { name: user, password: await secrets.resolve(password) };
    const others = cluster.nodes.map((n) => n.id).filter((id) => id !== node);
    let failure: unknown;
    // Try each member in turn, because learners issue no tokens and a member may be unresponsive.
    for (const id of [node, ...others]) {
      try {
        return Authenticated.parse(await authenticate(cluster, id, body)).token;
      } catch (error) {
        if (error instanceof EtcdError && error.message === notEnabled) return undefined;
        if (isAuthError(error)) throw error;
        failure ??= error;
      }
    }
    throw failure;
  };

  return {
    token(cluster, node) {
      const cached = tokens.get(cacheKey(cluster));
      if (cached) return cached;
      const token = logIn(cluster, node);
      tokens.set(cacheKey(cluster), token);
      token.catch(() => forget(cluster, token));
      return token;
    },
    forget,
  };
}
