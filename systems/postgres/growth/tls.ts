import { resolve } from 'node:path';
import type { PostgresSettings } from '../settings.js';
import { failing, type Machine } from './machine.js';

/** The trust stores of Debian, Red Hat and SUSE. libpq supports `sslrootcert=system` only from version 16. */
const trustStores = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

/**
 * The libpq options with which a host verifies a server as strictly as the worker does. The worker's client
 * certificate identifies `settings.user`, and is not passed on.
 */
export async function tlsOptionsFor(
  machine: Machine,
  { tls, replication }: Pick<PostgresSettings, 'tls' | 'replication'>,
): Promise<Readonly<Record<string, string>>> {
  const verifyWith = (sslrootcert: string) => ({ sslmode: 'verify-full', sslrootcert });
  if (replication?.sslrootcert !== undefined) return verifyWith(replication.sslrootcert);
  if (!tls) return {};
  if (!tls.rejectUnauthorized) return { sslmode: 'require' };
  if (tls.ca !== undefined) return verifyWith(resolve(tls.ca));
  const missing = await failing(machine, '[ -r "$each" ]', trustStores);
  return verifyWith(trustStores.find((path) => !missing.includes(path)) ?? 'system');
}
