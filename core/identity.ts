import type { NodeSpec } from './spec.js';

/**
 * The identity that a run records for a node, so that a floating address cannot redirect a change to another
 * node.
 */
export interface NodeIdentity {
  /** An identifier of the host that survives reboots, from `NodeLifecycle.identify`. */
  readonly host?: string | undefined;
  /** Omitted until the node's server has responded. */
  readonly server?: ServerIdentity | undefined;
}

export interface ServerIdentity {
  readonly systemIdentifier: string;
  /** Whether the server runs in the node's data directory on its host. A major upgrade that copies rows does not require this. */
  readonly runsInDataDir: boolean;
}

/** The recorded identities, keyed by {@link identityKey}. */
export type Identities = Readonly<Record<string, NodeIdentity>>;

/** The address is part of the key because a temporary copy of a node runs under the node's ID, on another port. */
export const identityKey = ({ id, address }: NodeSpec): string => `${id}@${address}`;
