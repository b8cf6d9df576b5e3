import { readFileSync } from 'node:fs';
import type { ConnectionOptions } from 'node:tls';
import type { TlsSettings } from './tls-settings.js';

export type TlsOptions = Pick<
  ConnectionOptions,
  'ca' | 'cert' | 'key' | 'rejectUnauthorized' | 'checkServerIdentity'
>;

/** Reads the files, and returns the options for a TLS client of Node.js. */
export function readTlsOptions({
  ca,
  cert,
  key,
  verifyHostname,
  rejectUnauthorized,
}: TlsSettings): TlsOptions {
  return {
    ca: readPem(ca),
    cert: readPem(cert),
    key: readPem(key),
    ...(rejectUnauthorized !== undefined && { rejectUnauthorized }),
    ...(verifyHostname === false && { checkServerIdentity: () => undefined }),
  };
}

const readPem = (path: string | undefined): string | undefined =>
  path === undefined ? undefined : readFileSync(path, 'utf8');

/** Returns the fix if `message` says that a server's certificate was rejected. */
export function certificateRemedy(message: string): string | undefined {
  if (message.includes("certificate's altnames"))
    return "Use an address that the server's certificate contains. To verify only its certificate authority, set settings.tls.ca, and set settings.tls.verifyHostname to false.";
  return /self.signed certificate|unable to (verify the first|get (local )?issuer) certificate/.test(message)
    ? "Set settings.tls.ca to a file that contains the server's certificate authority. To skip verification instead, set settings.tls.rejectUnauthorized to false."
    : undefined;
}
