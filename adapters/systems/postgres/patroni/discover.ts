import { type ClusterSpec, messageOf, RollgateError, type SecretResolver } from '../../../../core/index.js';
import type { DiscoveredCluster, DiscoveredNode, DiscoveryLogin } from '../../../../core/ports/discovery.js';
import { ClusterSpec as ClusterSchema, Name } from '../../../../core/spec.js';
import { queryServerInfo, toDiscoveredNode } from '../discover/server-info.js';
import { negotiateTls } from '../discover/seed.js';
import { isPasswordError, isRoleRejected } from '../discover/login.js';
import { formatAddress } from '../server/conninfo.js';
import type { TlsSettings } from '../../tls-settings.js';
import { createSessions } from '../server/sessions.js';
import { createPatroniClient, PatroniRejection, type PatroniClient } from './client.js';
import { ClusterStatus, type Member, NodeStatus } from './status.js';

/* Discovery is read-only. `tls` holds the certificate paths for the REST API only. */

/** A placeholder ID for the member at the given URL, whose name is not known yet. */
const entryNode = 'first';

/** An etcd URL has the same form. */
export const isPatroni = (url: URL, tls: TlsSettings, secrets: SecretResolver): Promise<boolean> =>
  createPatroniClient(secrets)
    .get(stubCluster(url, tls), entryNode, '/patroni', NodeStatus)
    .then(
      () => true,
      () => false,
    );

/**
 * Reads the member list from Patroni, and queries each server for its data directory as `PGUSER` (default
 * `postgres`) with `PGPASSWORD`.
 * @throws `SYSTEM_UNREACHABLE`, or `SYSTEM_REFUSED` if authentication fails.
 */
export async function discoverPatroni(
  url: URL,
  tls: TlsSettings,
  secrets: SecretResolver,
  overrides: DiscoveryLogin = {},
): Promise<DiscoveredCluster> {
  const postgresLogin = { ...defaultLogin, ...overrides };
  const client = createPatroniClient(secrets);
  const cluster = stubCluster(url, tls);
  const [{ patroni }, { members }] = await Promise.all([
    client.get(cluster, entryNode, '/patroni', NodeStatus),
    client.get(cluster, entryNode, '/cluster', ClusterStatus),
  ]);
  const login = await detectLogin(client, cluster);
  const sessions = createSessions(secrets);
  const [first] = members;
  const serverAddress = ({ host, port }: Member): string => formatAddress(host ?? url.hostname, port ?? 5432);
  // An unreachable server is queried again below, where the failure is reported.
  const settings = first
    ? await negotiateTls(sessions, postgresLogin, serverAddress(first)).catch(() => postgresLogin)
    : postgresLogin;
  const errors: unknown[] = [];
  const nodes = await Promise.all(
    members.map(async (member): Promise<DiscoveredNode> => {
      const address = serverAddress(member);
      // This describes how to find the server process on the host if SQL is unavailable.
      const serverProcess = { program: 'postgres', file: 'postmaster.pid', supervised: true } as const;
      try {
        const node = toDiscoveredNode(address, await queryServerInfo(sessions, settings, address));
        return { ...node, id: member.name, process: { ...node.process, supervised: true }, decide: [] };
      } catch (error) {
        errors.push(error);
        const decide = [
          `set settings.user and dataDir manually, because PostgreSQL could not be queried: ${messageOf(error)}`,
        ];
        return { id: member.name, address, process: serverProcess, decide };
      }
    }),
  );
  // A failed query normally becomes a note on its node. If all failed and one rejected the login, the
  // operator can get a complete result by supplying credentials, so discovery fails instead.
  const rejection = errors.find(isPasswordError) ?? errors.find(isRoleRejected);
  if (errors.length === members.length && rejection !== undefined) {
    const fix = isPasswordError(rejection)
      ? 'set PGPASSWORD'
      : "allow its logins from this host in Patroni's pg_hba";
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `PostgreSQL authentication failed for ${postgresLogin.user}: ${messageOf(rejection)}`,
      `If the superuser has another name, set PGUSER, or pass --user to rollgate init. Otherwise, ${fix}. Then run the command again.`,
      { cause: rejection },
    );
  }
  const isApiUserGuessed = login !== undefined && process.env[apiUser] === undefined;
  return {
    // The scope may not be a valid rollgate name.
    name: Name.safeParse(patroni.scope).success ? patroni.scope : 'postgres',
    system: 'postgres',
    settings: {
      ...settings,
      manager: 'patroni',
      patroni: { ...apiSettings(url, members), ...tlsSettings(url, tls), ...login },
    },
    // The hint concerns the whole cluster, so it is shown once, on the first node.
    nodes: nodes.map((node, i) =>
      isApiUserGuessed && i === 0 ? { ...node, decide: [...node.decide, loginHint] } : node,
    ),
  };
}

/**
 * These are the variables that `patronictl` uses. https://patroni.readthedocs.io/en/latest/ENVIRONMENT.html
 */
const [apiUser, apiPassword] = ['PATRONI_RESTAPI_USERNAME', 'PATRONI_RESTAPI_PASSWORD'];

export const loginHint = `the Patroni REST API requires authentication for changes. Check that settings.patroni.login matches restapi.authentication, and set ${apiPassword} in the environment of the workers`;

/**
 * Returns the `login` setting if the REST API requires one. Only write requests are authenticated, so this
 * sends an empty change, which Patroni rejects after checking credentials.
 */
async function detectLogin(client: PatroniClient, cluster: ClusterSpec): Promise<object | undefined> {
  try {
    await client.send(cluster, entryNode, 'PATCH', '/config', {});
  } catch (error) {
    // Only HTTP 401 proves that a login is required.
    if (!(error instanceof PatroniRejection && error.status === 401)) return undefined;
    return { login: { user: process.env[apiUser] ?? 'patroni', password: `env:${apiPassword}` } };
  }
  return undefined;
}

// The secret reference keeps the password out of the output.
const defaultLogin = {
  user: process.env['PGUSER'] ?? 'postgres',
  ...(process.env['PGPASSWORD'] !== undefined && { password: 'env:PGPASSWORD' }),
};

const tlsSettings = (url: URL, tls: TlsSettings): { tls?: TlsSettings } =>
  url.protocol === 'https:' ? { tls } : {};

const portOf = ({ port, protocol }: URL): number => Number(port || (protocol === 'https:' ? 443 : 80));

/**
 * Returns a single `port` if every REST API uses it on its server's host, and otherwise each member's
 * address.
 */
function apiSettings(url: URL, members: readonly Member[]): Record<string, unknown> {
  const apis = members.flatMap(({ name, host, api_url: api }) =>
    api !== undefined && URL.canParse(api) ? [{ name, host, apiUrl: new URL(api) }] : [],
  );
  const port = portOf(url);
  if (apis.every(({ host, apiUrl }) => apiUrl.hostname === host && portOf(apiUrl) === port)) return { port };
  const addresses = apis.map(({ name, apiUrl }) => [name, `${apiUrl.hostname}:${portOf(apiUrl)}`] as const);
  return { addresses: Object.fromEntries(addresses) };
}

/** Builds a one-node cluster definition through which the client can reach `url`. */
const stubCluster = (url: URL, tls: TlsSettings): ClusterSpec =>
  ClusterSchema.parse({
    name: 'discovered',
    system: 'postgres',
    // The schema requires an address and a host, but requests go to `patroni.addresses`.
    nodes: [{ id: entryNode, address: `${url.hostname}:5432`, host: { kind: 'unknown' } }],
    settings: {
      ...defaultLogin,
      manager: 'patroni',
      patroni: { addresses: { [entryNode]: `${url.hostname}:${portOf(url)}` }, ...tlsSettings(url, tls) },
    },
  });
