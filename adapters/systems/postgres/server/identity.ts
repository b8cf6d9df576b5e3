import type { ClientBase } from 'pg';
import { identityKey, type ServerIdentity } from '../../../../core/identity.js';
import { type EffectContext, type NodeHost, type NodeSpec, RollgateError } from '../../../../core/index.js';
import { queryRow } from './query.js';
import { describeProcess, processOnHost, pidFileSql, whyNotOnHost } from './same-server.js';

/*
 * A run records (pins) the identity of each server when it is planned. Sessions verify that identity before
 * they make changes, in case a DNS name or virtual IP now leads to another server.
 */

interface Server {
  readonly systemIdentifier: string;
  readonly pidFile: string;
}

const readServer = (client: ClientBase): Promise<Server> =>
  queryRow(
    client,
    `SELECT system_identifier::text AS "systemIdentifier", ${pidFileSql} AS "pidFile" FROM pg_control_system()`,
  );

/**
 * Returns the identity to pin. `runsInDataDir` is true if postmaster.pid describes the same process when read
 * through SQL and on the node's host. A major upgrade that copies rows does not require that. If it is false,
 * later checks compare only the system identifier.
 */
export async function identifyServer(
  client: ClientBase,
  host: NodeHost,
  ctx: EffectContext,
): Promise<ServerIdentity> {
  const { systemIdentifier, pidFile } = await readServer(client);
  return { systemIdentifier, runsInDataDir: (await whyNotOnHost(host, pidFile, ctx)) === undefined };
}

/**
 * The run and postmaster that were last verified for each node. The host is queried again only after a
 * restart.
 */
const verified = new Map<string, string>();

/**
 * Verify that a session has reached the pinned server. All nodes of a cluster share the system identifier, so the server must
 * also be the postmaster of the node's data directory on the pinned host.
 * @throws IDENTITY_CHANGED, HOST_UNKNOWN
 */
export async function requirePinnedServer(
  client: ClientBase,
  host: NodeHost,
  ctx: EffectContext,
): Promise<void> {
  const key = identityKey(host.node);
  const pinned = ctx.identities?.[key]?.server;
  // A node has no pinned identity until its server has responded.
  if (!pinned) return;
  const { systemIdentifier, pidFile } = await readServer(client);
  if (systemIdentifier !== pinned.systemIdentifier)
    throw wrongServer(
      host.node,
      `its system identifier is ${systemIdentifier}, expected ${pinned.systemIdentifier}`,
    );
  const connected = describeProcess(pidFile);
  const proof = `${ctx.runId} ${connected}`;
  if (!pinned.runsInDataDir || verified.get(key) === proof) return;
  const expected = await processOnHost(host, ctx);
  if (expected !== connected) {
    // A server that has just shut down has removed its file. This statement then fails, and the node counts as unreachable.
    await client.query('SELECT');
    throw wrongServer(
      host.node,
      `the connection reached ${connected}, but the host runs ${expected ?? 'no server'}`,
    );
  }
  verified.set(key, proof);
}

const wrongServer = ({ id, address }: NodeSpec, evidence: string): RollgateError =>
  new RollgateError(
    'IDENTITY_CHANGED',
    `the server at ${address} is not ${id}: ${evidence}`,
    `Nothing was changed on that server. Point the address at ${id} and retry, or abort the run and correct the cluster file.`,
  );
