import type { NodeSpec } from './spec.js';

/**
 * The identity that a run records for a node, so that a floating address cannot redirect a change to another
 * node. The `identifyNodes` activity reads it. Later activities fail with `IDENTITY_CHANGED` if they reach a
 * different host or server.
 */
export interface NodeIdentity {
  /** An identifier of the host that survives reboots, from `NodeLifecycle.identify`. */
  readonly host?: string | undefined;
  /** Omitted until the node's server has responded, and for systems without `DataSystem.identify`. */
  readonly server?: ServerIdentity | undefined;
}

/**
 * The result of `DataSystem.identify`, which only that system interprets. PostgreSQL verifies it in
 * `requirePinnedServer`. The other built-in systems do not record one.
 */
export interface ServerIdentity {
  /**
   * Identifies the cluster, not the node. In PostgreSQL, it is the `system_identifier` that a primary shares
   * with its replicas. A plugin can use any stable cluster ID.
   */
  readonly systemIdentifier: string;
  /**
   * Whether the server at the node's address was verified to be the process in the node's data directory. If
   * `true`, later sessions must also reach the server of that directory. If `false`, because the processes
   * differed or the host was inaccessible, they compare only `systemIdentifier` and cannot distinguish the
   * nodes of one cluster. `false` does not itself block a run: a separate check, `OTHER_SERVER`, prevents
   * stopping the wrong server. A major upgrade that copies rows uses SQL connections, so it can run without
   * host access.
   */
  readonly runsInDataDir: boolean;
}

/** The recorded identities, keyed by {@link identityKey}. */
export type Identities = Readonly<Record<string, NodeIdentity>>;

/** The address is part of the key because a temporary copy of a node runs under the node's ID, on another port. */
export const identityKey = ({ id, address }: NodeSpec): string => `${id}@${address}`;
