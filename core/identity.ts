import type { NodeSpec } from './spec.js';

/** What a run has recorded about a node, so that an address that moves cannot redirect a change to another node. */
export interface NodeIdentity {
  /** The result of `Host.identify`. */
  readonly host?: string | undefined;
  /** Absent until the node's server has answered. */
  readonly server?: ServerIdentity | undefined;
}

export interface ServerIdentity {
  readonly systemIdentifier: string;
  /** Whether the server runs in the node's data directory on its host. A major upgrade that copies rows does not require this. */
  readonly runsInDataDir: boolean;
}

/** By {@link identityKey}. */
export type Identities = Readonly<Record<string, NodeIdentity>>;

/** The address is part of the key because a temporary copy of a node runs under the node's ID, on another port. */
export const identityKey = ({ id, address }: NodeSpec): string => `${id}@${address}`;
