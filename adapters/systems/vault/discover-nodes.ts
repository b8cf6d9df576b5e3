import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { z } from 'zod';
import { RollgateError, type SecretResolver, valueOf } from '../../../core/index.js';
import type { DiscoveredCluster, DiscoveredProcess } from '../../../core/ports/discovery.js';
import { hostPart, portPart, splitAddress } from '../../util/address.js';
import type { DiscoveryPrompts, DiscoveryRequest } from '../discovery.js';
import { orUnknown } from '../failures.js';
import {
  skipsVerification,
  certifiedAddress,
  type Located,
  locateServer,
  trustServer,
  unreachableNotes,
} from '../locate-server.js';
import { nodeIdsOf } from '../node-ids.js';
import { call, hasStatus, type VaultApi, VaultError } from './client.js';
import type { VaultSettings } from './settings.js';
import { singleServer, tokenRef } from './single-server.js';
import { type Member, readMembers, readSeal, type SealStatus } from './status.js';

/* Discovery sends the token only to the address that the operator gave. The other nodes receive only status requests. */

type Tls = VaultSettings['tls'];

const vaultProcess: DiscoveredProcess = {
  program: 'vault',
  subcommand: 'server',
  isSelfContained: true,
  file: 'vault.db',
  dataDirBy: ['path', 'VAULT_RAFT_PATH'],
  releases: 'https://releases.hashicorp.com/vault/{version}/vault_{version}_linux_{arch}.zip',
};

const addressOf = ({ hostname, port, protocol }: URL): string =>
  `${hostname}:${port || (protocol === 'https:' ? '443' : '80')}`;

/** The options take precedence over the variables of the `vault` command. */
function tlsFor(url: URL, files: DiscoveryRequest['tls']): Tls {
  if (url.protocol !== 'https:') return undefined;
  const variables = { ca: 'VAULT_CACERT', cert: 'VAULT_CLIENT_CERT', key: 'VAULT_CLIENT_KEY' };
  const fromEnvironment = Object.entries(variables).flatMap(([key, name]) => {
    const path = process.env[name];
    return path ? [[key, resolve(path)] as const] : [];
  });
  const serverName = process.env['VAULT_TLS_SERVER_NAME'];
  return {
    ...Object.fromEntries(fromEnvironment),
    ...(serverName && { serverName }),
    ...(files.ca === undefined && skipsVerification('vault') && { rejectUnauthorized: false }),
    ...files,
  };
}

/** A server that cannot be queried, for example because its CA is unknown, is recognized by Vault's port. */
export async function isVault({ url, tls, secrets }: DiscoveryRequest): Promise<boolean> {
  if (typeof url === 'string' || !/^https?:$/.test(url.protocol)) return false;
  const address = addressOf(url);
  return readSeal(singleServer(address, tlsFor(url, tls), secrets), address).then(
    () => true,
    (error: unknown) => url.port === '8200' && !hasStatus(error, 404),
  );
}

export async function discoverVault(request: DiscoveryRequest): Promise<DiscoveredCluster> {
  const { secrets, prompts } = request;
  const url = new URL(request.url);
  const files = tlsFor(url, request.tls);
  const tls = files && (await trustServer(addressOf(url), files, prompts));
  const entry = await certifiedAddress(addressOf(url), filesToVerifyNames(tls));
  const v = singleServer(entry, tls, secrets);
  const seal = await requireUnsealedRaft(v, entry);
  const members = await listMembers(v, entry);
  const candidates = await candidateAddresses(v, entry, members);
  const locate = (options: Tls, ask?: DiscoveryPrompts) =>
    locateNodes(candidates, seal, options, secrets, ask);

  // One certificate for all nodes often contains only the name that clients use.
  const [entryHost] = splitAddress(entry);
  const choices = [tls, ...(tls && isIP(entryHost) === 0 ? [{ serverName: entryHost, ...tls }] : [])];
  const attempts = await Promise.all(
    choices.map(async (choice) => ({
      tls: choice,
      reached: (await locate(choice)).filter((s) => s.reply).length,
    })),
  );
  const best = attempts.reduce((a, b) => (b.reached > a.reached ? b : a));
  const servers = await locate(best.tls, prompts);
  const ids = nodeIdsOf(
    'vault',
    servers.map(({ address }) => address),
  );
  return {
    name: 'vault',
    system: 'vault',
    settings: { token: tokenRef, ...(best.tls && { tls: best.tls }) },
    nodes: servers.map((server, i) => ({
      id: ids[i] ?? '',
      address: server.address,
      ...(server.reply?.version && { version: server.reply.version }),
      process: vaultProcess,
      decide: unreachableNotes(server),
    })),
  };
}

/** With `serverName`, the host in an address need not match the certificate. */
const filesToVerifyNames = (tls: Tls): Tls => (tls?.serverName === undefined ? tls : undefined);

async function requireUnsealedRaft(v: VaultApi, address: string): Promise<SealStatus> {
  const seal = await readSeal(v, address).catch((error: unknown) => {
    if (!(error instanceof VaultError)) throw error;
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      error.message,
      'Check the address, including https:// or http://. If the listener requires a client certificate, pass --cert and --key.',
    );
  });
  if (seal.sealed)
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `the Vault server at ${address} is ${seal.initialized ? 'sealed' : 'not initialized'}`,
      'Unseal all nodes with `vault operator unseal`, then repeat the command.',
    );
  if (seal.storage_type !== 'raft')
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${address} uses the storage backend "${seal.storage_type}", but rollgate requires integrated storage ("raft")`,
      'Migrate to integrated storage with `vault operator migrate`, or upgrade the cluster manually.',
    );
  return seal;
}

async function listMembers(v: VaultApi, address: string): Promise<Member[]> {
  try {
    return await readMembers(v, address);
  } catch (error) {
    if (error instanceof RollgateError && error.code === 'SECRET_UNRESOLVED')
      throw new RollgateError(error.code, 'no Vault token was given', 'Set VAULT_TOKEN.');
    if (!hasStatus(error, 403)) throw error;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${address} rejected the token, which is invalid or cannot read sys/storage/raft/autopilot/state`,
      "Use an administrator's token, or one with the policy in docs/examples/vault-policy.hcl.",
      { cause: error },
    );
  }
}

const HaStatus = z.object({
  nodes: z.array(z.object({ api_address: z.string(), cluster_address: z.string() })),
});

/**
 * Raft knows only the address of each member's cluster port, which defaults to the API port plus one. `sys/ha-status`
 * adds each `api_addr`, but the token may lack access to it, and several nodes can advertise one load balancer.
 */
async function candidateAddresses(
  v: VaultApi,
  entry: string,
  members: readonly Member[],
): Promise<string[][]> {
  const { nodes = [] } = valueOf(await orUnknown(call(v, entry, 'sys/ha-status', HaStatus), v.ctx)) ?? {};
  const apiAddresses = nodes.map((node) => node.api_address);
  const isOwn = (url: string): boolean =>
    URL.canParse(url) && apiAddresses.indexOf(url) === apiAddresses.lastIndexOf(url);
  return members
    .map(({ address }) => {
      const advertised = nodes.filter(
        (n) => n.cluster_address.endsWith(`//${address}`) && isOwn(n.api_address),
      );
      const host = hostPart(address);
      const isHostShared = members.filter((other) => hostPart(other.address) === host).length > 1;
      return [
        ...advertised.map((node) => addressOf(new URL(node.api_address))),
        `${host}:${Number(portPart(address)) - 1}`,
        ...(isHostShared ? [] : [`${host}:${portPart(entry)}`]),
      ];
    })
    .sort(([a = ''], [b = '']) => a.localeCompare(b, 'en', { numeric: true }));
}

async function locateNodes(
  candidates: readonly (readonly string[])[],
  entry: SealStatus,
  tls: Tls,
  secrets: SecretResolver,
  prompts: DiscoveryPrompts | undefined,
): Promise<Located<SealStatus>[]> {
  const query = async (address: string): Promise<SealStatus> => {
    const seal = await readSeal(singleServer(address, tls, secrets), address);
    // A sealed node reports no cluster ID. The plan asks the operator to unseal it.
    if (seal.sealed || seal.cluster_id === entry.cluster_id) return seal;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${address} belongs to another Vault cluster`,
      'Correct the address.',
    );
  };
  const servers = [];
  for (const addresses of candidates)
    servers.push(await locateServer(addresses, { tls: filesToVerifyNames(tls), prompts }, query));
  return servers;
}
