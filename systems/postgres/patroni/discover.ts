import { type ClusterSpec, messageOf, RollgateError, type SecretResolver } from '../../../core/index.js';
import type { FoundCluster, FoundNode } from '../../../core/ports/discovery.js';
import { ClusterSpec as ClusterSchema, Name } from '../../../core/spec.js';
import { ask, nodeAt, settingsFor } from '../discover.js';
import { causeMessageOf, createSessions } from '../server/sessions.js';
import { createPatroniClient, PatroniRejection, type PatroniClient } from './client.js';
import { ClusterStatus, type Member, NodeStatus } from './status.js';

type Tls = { readonly ca?: string; readonly cert?: string; readonly key?: string };

/** Whether Patroni answers there, and not the etcd that the same form of address may lead to. */
export const isPatroni = (url: URL, tls: Tls, secrets: SecretResolver): Promise<boolean> =>
  createPatroniClient(secrets)
    .get(asked(url, tls), 'first', '/patroni', NodeStatus)
    .then(
      () => true,
      () => false,
    );

/**
 * The cluster that a member belongs to, by the word of Patroni; the servers are asked for their data directories, as
 * `PGUSER` (default `postgres`) with `PGPASSWORD`.
 * @throws SYSTEM_UNREACHABLE
 */
export async function discoverPatroni(url: URL, tls: Tls, secrets: SecretResolver): Promise<FoundCluster> {
  const client = createPatroniClient(secrets);
  const cluster = asked(url, tls);
  const [{ patroni }, { members }] = await Promise.all([
    client.get(cluster, 'first', '/patroni', NodeStatus),
    client.get(cluster, 'first', '/cluster', ClusterStatus),
  ]);
  const login = await loginFor(client, cluster);
  const sessions = createSessions(secrets);
  const [one] = members;
  const asMember = one && `${one.host ?? url.hostname}:${String(one.port ?? 5432)}`;
  // One that does not answer is asked again below, and said to be decided.
  const settings =
    asMember === undefined ? role : await settingsFor(sessions, role, asMember).catch(() => role);
  const refusals: unknown[] = [];
  const nodes = await Promise.all(
    members.map(async (member): Promise<FoundNode> => {
      const address = `${member.host ?? url.hostname}:${String(member.port ?? 5432)}`;
      const process = { program: 'postgres', file: 'postmaster.pid', supervised: true } as const;
      try {
        const found = nodeAt(address, await ask(sessions, settings, address));
        return { ...found, id: member.name, process: { ...found.process, supervised: true }, decide: [] };
      } catch (error) {
        refusals.push(error);
        const decide = [
          `set settings.user and dataDir manually, because PostgreSQL could not be queried: ${messageOf(error)}`,
        ];
        return { id: member.name, address, process, decide };
      }
    }),
  );
  if (
    refusals.length === members.length &&
    refusals.some((error) => /password/i.test(causeMessageOf(error)))
  ) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `PostgreSQL authentication failed for ${role.user}: ${messageOf(refusals[0])}`,
      'Set PGPASSWORD, and set PGUSER if the superuser is not postgres. Then run the command again.',
    );
  }
  return {
    name: Name.safeParse(patroni.scope).success ? patroni.scope : 'postgres',
    system: 'postgres',
    settings: {
      ...settings,
      manager: 'patroni',
      patroni: { ...whereFrom(url, members), ...tlsIn(url, tls), ...login },
    },
    nodes: nodes.map((node, i) =>
      i > 0 || !login || process.env[apiUser] !== undefined
        ? node
        : { ...node, decide: [...node.decide, whoseLogin] },
    ),
  };
}

/** As patronictl has them in its environment: https://patroni.readthedocs.io/en/latest/ENVIRONMENT.html */
const [apiUser, apiPassword] = ['PATRONI_RESTAPI_USERNAME', 'PATRONI_RESTAPI_PASSWORD'];

const whoseLogin = `the Patroni REST API requires authentication for changes. Check that settings.patroni.login matches restapi.authentication, and set ${apiPassword} in the environment of the workers`;

/** Only what changes something asks for it, and a change without content is refused after that. */
async function loginFor(client: PatroniClient, cluster: ClusterSpec): Promise<object | undefined> {
  try {
    await client.send(cluster, 'first', 'PATCH', '/config', {});
  } catch (error) {
    if (!(error instanceof PatroniRejection && error.status === 401)) return undefined;
    return { login: { user: process.env[apiUser] ?? 'patroni', password: `env:${apiPassword}` } };
  }
  return undefined;
}

const role = {
  user: process.env['PGUSER'] ?? 'postgres',
  ...(process.env['PGPASSWORD'] !== undefined && { password: 'env:PGPASSWORD' }),
};

const tlsIn = (url: URL, tls: Tls): { tls?: Tls } => (url.protocol === 'https:' ? { tls } : {});

const portOf = ({ port, protocol }: URL): number => Number(port || (protocol === 'https:' ? 443 : 80));

/** One port says it all where each API listens beside its server. */
function whereFrom(url: URL, members: readonly Member[]): Record<string, unknown> {
  const apis = members.map(({ name, host, api_url: api }) => ({
    name,
    host,
    at: api !== undefined && URL.canParse(api) ? new URL(api) : undefined,
  }));
  const port = portOf(url);
  if (apis.every(({ host, at }) => at === undefined || (at.hostname === host && portOf(at) === port)))
    return { port };
  return {
    addresses: Object.fromEntries(
      apis.flatMap(({ name, at }) => (at ? [[name, `${at.hostname}:${portOf(at)}`]] : [])),
    ),
  };
}

const asked = (url: URL, tls: Tls): ClusterSpec =>
  ClusterSchema.parse({
    name: 'discovered',
    system: 'postgres',
    nodes: [{ id: 'first', address: `${url.hostname}:5432`, host: { kind: 'unknown' } }],
    settings: {
      ...role,
      manager: 'patroni',
      patroni: { addresses: { first: `${url.hostname}:${portOf(url)}` }, ...tlsIn(url, tls) },
    },
  });
