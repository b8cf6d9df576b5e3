import { readFile } from 'node:fs/promises';
import { Agent, request } from 'undici';
import { inCheckout } from '../checkout.js';
import { until } from '../postgres/sample-cluster.js';

export interface VaultCredentials {
  readonly rootToken: string;
  /** A token with only the documented policy. */
  readonly token: string;
  /** Three key shares, of which two unseal a node. The list is empty with auto-unseal. */
  readonly unsealKeys: readonly string[];
}

interface Access {
  readonly token?: string;
  /** The CA certificate in PEM format. If omitted, TLS is not used. */
  readonly ca?: string | undefined;
}

/** Sends a GET request, or a POST request if there is a body, to `host:port`. */
export async function callVault<T = Record<string, unknown>>(
  address: string,
  path: string,
  { token, ca, body }: Access & { readonly body?: object | undefined } = {},
): Promise<T> {
  const dispatcher = new Agent({ connect: { ca }, headersTimeout: 60_000 });
  try {
    const response = await request(`${ca === undefined ? 'http' : 'https'}://${address}/v1/${path}`, {
      dispatcher,
      headers: { 'x-vault-token': token },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
    const text = await response.body.text();
    if (response.statusCode >= 300) throw new Error(`${address}: ${path}: ${response.statusCode} ${text}`);
    return JSON.parse(text || '{}') as T;
  } finally {
    await dispatcher.destroy();
  }
}

/** Submits the keys until the node is unsealed. A new node accepts them only after it has contacted the leader. */
export const unsealVault = (address: string, keys: readonly string[], access: Access = {}): Promise<void> =>
  until(`${address} is unsealed`, async () => {
    for (const key of keys.slice(0, 2)) await callVault(address, 'sys/unseal', { ...access, body: { key } });
    return (await callVault(address, 'sys/seal-status', access))['sealed'] === false;
  });

/**
 * Initializes new servers as one cluster with a KV engine at `secret/`, and waits until all are healthy voters. The
 * first server becomes the active node, and the others join it at its `api_addr`.
 * @param addresses The `host:port` of each server. The servers may still be starting.
 */
export async function initializeVault(
  addresses: readonly string[],
  { kvVersion = 2, ca }: { readonly kvVersion?: 1 | 2; readonly ca?: string | undefined } = {},
): Promise<VaultCredentials> {
  const [first = '', ...others] = addresses;
  const sealOf = (address: string) => callVault(address, 'sys/seal-status', { ca });
  for (const address of addresses)
    await until(`${address} responds`, async () => 'sealed' in (await sealOf(address)));
  const kind = (await sealOf(first))['type'] === 'shamir' ? 'secret' : 'recovery';
  const { keys, root_token: rootToken } = await callVault<{ keys: string[]; root_token: string }>(
    first,
    'sys/init',
    { ca, body: { [`${kind}_shares`]: 3, [`${kind}_threshold`]: 2 } },
  );
  const asRoot = <T = Record<string, unknown>>(path: string, body?: object) =>
    callVault<T>(first, path, { ca, token: rootToken, body });
  await unsealVault(first, keys, { ca });
  await until(`${first} is active`, async () => (await asRoot('sys/leader'))['is_self'] === true);
  await asRoot('sys/storage/raft/autopilot/configuration', { server_stabilization_time: '1s' });
  const leader = { leader_api_addr: (await asRoot('sys/leader'))['leader_address'], leader_ca_cert: ca };
  await Promise.all(
    others.map(async (address) => {
      await callVault(address, 'sys/storage/raft/join', { ca, body: leader });
      await unsealVault(address, keys, { ca });
    }),
  );
  await asRoot('sys/mounts/secret', { type: 'kv', options: { version: String(kvVersion) } });
  const policy = await readFile(inCheckout('docs/examples/vault-policy.hcl'), 'utf8');
  await asRoot('sys/policies/acl/rollgate', { policy });
  const { auth } = await asRoot<{ auth: { client_token: string } }>('auth/token/create', {
    policies: ['rollgate'],
    no_default_policy: true,
    ttl: '24h',
  });
  await until('all servers are healthy voters', async () => {
    const { data } = await asRoot<{ data: { healthy: boolean; voters: string[] } }>(
      'sys/storage/raft/autopilot/state',
    );
    return data.healthy && data.voters.length === addresses.length;
  });
  return { rootToken, token: auth.client_token, unsealKeys: keys };
}
