import { RollgateError, type SecretResolver } from '../core/index.js';
import type { FindOwnAddress, FoundCluster } from '../core/ports/discovery.js';
import { discoverEtcd } from '../systems/etcd/discover.js';
import { discoverPatroni, isPatroni } from '../systems/postgres/patroni/discover.js';
import { connectionIn, discoverPostgres } from '../systems/postgres/discover.js';

export { discoverMajor, type NewMachine } from '../systems/postgres/discover-major.js';

interface DiscoverOptions {
  /** For PostgreSQL also a connection string as libpq takes it. */
  readonly url: URL | string;
  /** Files on this host. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string };
  readonly secrets: SecretResolver;
  readonly findOwnAddress?: FindOwnAddress;
}

/** Of whoever asks, where the address has it. */
export const passwordIn = (address: URL | string): string =>
  typeof address === 'string'
    ? (connectionIn(address).get('password') ?? '')
    : decodeURIComponent(address.password);

/** Ask one node for its cluster. Changes nothing. @throws USAGE for an address of no system that can tell it */
export async function discoverSystem({
  url,
  tls,
  secrets,
  findOwnAddress,
}: DiscoverOptions): Promise<FoundCluster> {
  if (typeof url === 'string') return discoverPostgres(url, secrets, findOwnAddress);
  switch (url.protocol) {
    case 'postgres:':
    case 'postgresql:':
      return discoverPostgres(url.href, secrets, findOwnAddress);
    case 'http:':
    case 'https:':
      return (await isPatroni(url, tls, secrets))
        ? discoverPatroni(url, tls, secrets)
        : discoverEtcd(url, tls, secrets);
    default:
      throw new RollgateError(
        'USAGE',
        `unsupported URL scheme ${url.protocol}//`,
        'Specify a PostgreSQL URI (postgres://user@host:5432), a Patroni REST API URL (http://host:8008) or an etcd client URL (https://host:2379).',
      );
  }
}
