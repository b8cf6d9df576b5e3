import { userInfo } from 'node:os';
import { RollgateError } from '../../../../core/index.js';
import type { DiscoveryLogin } from '../../../../core/ports/discovery.js';
import { type Conninfo, formatAddress, parseConninfo, targetsOf } from '../server/conninfo.js';
import { isRoleRejected } from './login.js';
import { causeMessageOf, type Sessions } from '../server/sessions.js';
import { queryServerInfo, type ServerInfo, tryParse } from './server-info.js';

export const defaultPort = 5432;

export interface SeedServer {
  readonly address: string;
  readonly info: ServerInfo;
  readonly settings: Record<string, unknown>;
}

export function requireConninfo(text: string): Conninfo {
  const conninfo = tryParse(() => parseConninfo(text));
  if (conninfo) return conninfo;
  throw new RollgateError(
    'USAGE',
    'invalid PostgreSQL connection string',
    'Use the same format as psql, such as postgres://user@host:5432 or "host=db-1 user=postgres".',
  );
}

/** Queries the first host that accepts a connection. If none does, this throws the last error. */
export async function findSeed(
  sessions: Sessions,
  conninfo: Conninfo,
  login: DiscoveryLogin,
): Promise<SeedServer> {
  let lastError: unknown;
  for (const { host, hostaddr, port } of targetsOf(conninfo)) {
    // A path is a Unix socket directory, which only local processes can use.
    const name = (hostaddr || host || process.env['PGHOST'] || 'localhost').replace(/^\/.*/, 'localhost');
    const address = formatAddress(name, port || process.env['PGPORT'] || defaultPort);
    try {
      const settings = await negotiateTls(
        sessions,
        { ...toSettings(conninfo), ...login },
        address,
        sslModeIn(conninfo),
      );
      return { address, settings, info: await queryServerInfo(sessions, settings, address) };
    } catch (error) {
      lastError = error;
    }
  }
  throw lastError;
}

/**
 * Returns connection settings that work. Like libpq without `sslmode`, it uses TLS if the server requires it.
 */
export async function negotiateTls(
  sessions: Sessions,
  settings: Record<string, unknown>,
  address: string,
  mode = sslModeIn(new Map()),
): Promise<Record<string, unknown>> {
  if (settings['tls'] !== undefined || mode === 'disable') return settings;
  try {
    await queryServerInfo(sessions, settings, address);
    return settings;
  } catch (error) {
    if (!isRoleRejected(error)) throw error;
    const encrypted = { ...settings, tls: { rejectUnauthorized: false } };
    await queryServerInfo(sessions, encrypted, address).catch((other: unknown): never => {
      // If the server has no TLS, the original rejection by pg_hba.conf is the relevant error.
      throw /does not support SSL/.test(causeMessageOf(other)) ? error : other;
    });
    return encrypted;
  }
}

const sslModeIn = (conninfo: Conninfo): string =>
  conninfo.get('sslmode') ?? process.env['PGSSLMODE'] ?? 'prefer';

/**
 * Converts libpq keywords to cluster settings, with libpq's environment variables as defaults.
 * https://www.postgresql.org/docs/17/libpq-envars.html
 */
function toSettings(conninfo: Conninfo): Record<string, unknown> {
  const mode = sslModeIn(conninfo);
  const ca = conninfo.get('sslrootcert') ?? process.env['PGSSLROOTCERT'];
  // libpq also verifies with `sslmode=require` if it has a CA file, and always with `sslrootcert=system`.
  const verifies = mode.startsWith('verify') || ca === 'system' || (mode === 'require' && ca !== undefined);
  const database = conninfo.get('dbname') ?? process.env['PGDATABASE'];
  return {
    user: conninfo.get('user') ?? process.env['PGUSER'] ?? userInfo().username,
    ...((conninfo.has('password') || process.env['PGPASSWORD'] !== undefined) && {
      password: 'env:PGPASSWORD',
    }),
    ...(database !== undefined && { database }),
    ...(mode === 'require' && { tls: { rejectUnauthorized: false } }),
    ...(verifies && {
      tls:
        ca === undefined || ca === 'system'
          ? {}
          : { ca, ...(mode !== 'verify-full' && { verifyHostname: false }) },
    }),
  };
}
