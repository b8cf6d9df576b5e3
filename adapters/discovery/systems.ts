import { RollgateError, type SecretResolver } from '../../core/index.js';
import type { FindFixedAddress, DiscoveredCluster, DiscoveryLogin } from '../../core/ports/discovery.js';
import { discoverEtcd } from '../systems/etcd/discover.js';
import { discoverPatroni, isPatroni } from '../systems/postgres/patroni/discover.js';
import { requireConninfo, discoverPostgres } from '../systems/postgres/discover/cluster.js';
import { discoverValkey, isValkeyUrl } from '../systems/valkey/discover.js';

export { discoverMajor, type TargetHostAddress } from '../systems/postgres/discover/major.js';

interface DiscoverOptions {
  /** The address of any node. A string is a libpq connection string. */
  readonly url: URL | string;
  /** Paths on the local host. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string };
  readonly secrets: SecretResolver;
  readonly login?: DiscoveryLogin;
  /** Replaces a virtual IP with the permanent address of the host that currently has it. */
  readonly findOwnAddress?: FindFixedAddress;
}

/** Returns an empty string if the address has no password. */
export const extractPassword = (address: URL | string): string =>
  typeof address === 'string'
    ? (requireConninfo(address).get('password') ?? '')
    : decodeURIComponent(address.password);

/**
 * This function is read-only.
 * @throws USAGE if the URL scheme is not supported.
 */
export async function discoverSystem(options: DiscoverOptions): Promise<DiscoveredCluster> {
  const { url, tls, secrets, findOwnAddress, login } = options;
  if (typeof url === 'string') return discoverPostgres(url, secrets, findOwnAddress, login);
  if (isValkeyUrl(url)) return discoverValkey(url, tls, secrets, login);
  switch (url.protocol) {
    case 'postgres:':
    case 'postgresql:':
      return discoverPostgres(url.href, secrets, findOwnAddress, login);
    case 'http:':
    case 'https:':
      return (await isPatroni(url, tls, secrets))
        ? discoverPatroni(url, tls, secrets, login)
        : discoverEtcd(url, tls, secrets, login);
    default:
      throw new RollgateError(
        'USAGE',
        `unsupported URL scheme ${url.protocol}//`,
        'Specify a PostgreSQL URI (postgres://user@host:5432), a Patroni REST API URL (http://host:8008), an etcd client URL (https://host:2379) or a Redis URL (redis://host:6379).',
      );
  }
}
