import { lookup, lookupService } from 'node:dns/promises';
import { isIP } from 'node:net';
import { checkServerIdentity, connect, type PeerCertificate } from 'node:tls';
import { messageOf, RollgateError } from '../../core/index.js';
import { splitAddress } from '../util/address.js';
import { errorCode } from '../util/errors.js';
import type { DiscoveryPrompts } from './discovery.js';
import { readTlsOptions, type TlsOptions } from './tls-options.js';
import type { TlsSettings } from './tls-settings.js';

/* Servers often report each other by IP address, although their certificates contain only host names. */

const handshakeTimeoutMs = 5000;

/** See https://nodejs.org/api/tls.html#x509-certificate-error-codes. */
export const isUntrustedIssuer = (error: unknown): boolean =>
  /^(UNABLE_TO_(VERIFY_LEAF_SIGNATURE|GET_ISSUER_CERT\w*)|\w*SELF_SIGNED_CERT\w*)$/.test(
    errorCode(error) ?? '',
  );

const isWrongName = (error: unknown): boolean => errorCode(error) === 'ERR_TLS_CERT_ALTNAME_INVALID';

/** Returns the error of a TLS handshake, or `undefined` if the handshake succeeds or times out. */
async function tryHandshake(address: string, tls: TlsSettings): Promise<Error | undefined> {
  const [host, port] = splitAddress(address);
  const servername = isIP(host) === 0 ? host : undefined;
  const socket = connect({
    host,
    port: Number(port),
    servername,
    ...readOptions(tls),
    timeout: handshakeTimeoutMs,
  });
  return new Promise<Error | undefined>((resolve) => {
    for (const event of ['secureConnect', 'timeout']) socket.on(event, () => resolve(undefined));
    socket.on('error', resolve);
  }).finally(() => socket.destroy());
}

function readOptions(tls: TlsSettings): TlsOptions {
  try {
    return readTlsOptions(tls);
  } catch (error) {
    throw new RollgateError(
      'USAGE',
      `could not read a TLS file: ${messageOf(error)}`,
      'Pass readable PEM files to --ca, --cert and --key.',
    );
  }
}

const skipVariables = { vault: 'VAULT_SKIP_VERIFY', etcd: 'ETCDCTL_INSECURE_SKIP_TLS_VERIFY' } as const;

/** Returns whether the environment tells the system's own client to accept any certificate. */
export const skipsVerification = (system: keyof typeof skipVariables): boolean =>
  /^(1|t|true)$/i.test(process.env[skipVariables[system]] ?? '');

/** Returns TLS files that trust the issuer of the server's certificate, and asks for the CA file if necessary. */
export async function trustServer<T extends TlsSettings>(
  address: string,
  tls: T,
  prompts: DiscoveryPrompts | undefined,
): Promise<T> {
  const error = await tryHandshake(address, tls);
  if (!isUntrustedIssuer(error)) return tls;
  if (prompts && tls.ca === undefined)
    return trustServer(address, { ...tls, ca: await prompts.askCaFile(address) }, prompts);
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `the certificate of ${address} is not signed by ${tls.ca === undefined ? 'a public certificate authority' : `a certificate authority in ${tls.ca}`}: ${messageOf(error)}`,
    `Pass the certificate of its certificate authority with --ca FILE. For Vault or etcd, you can instead set ${skipVariables.vault} or ${skipVariables.etcd} to true.`,
  );
}

/**
 * If the server's certificate is not valid for `address`, returns the address with a name for which it is valid. The
 * name must lead to that host alone. Without such a name, the address is returned unchanged.
 */
export async function certifiedAddress(address: string, tls: TlsSettings | undefined): Promise<string> {
  const error = tls && (await tryHandshake(address, tls));
  if (!isWrongName(error)) return address;
  // Node.js checks the names only after it has verified the issuer.
  const { cert } = error as Error & { readonly cert: PeerCertificate };
  const [host, port] = splitAddress(address);
  const { address: ip, family } = await lookup(host);
  const [reverse] = await Promise.allSettled([lookupService(ip, 0)]);
  // The host's own name comes first, because the certificate can also contain a name that follows the primary.
  const names = [
    ...(reverse.status === 'fulfilled' ? [reverse.value.hostname] : []),
    ...[...(cert.subjectaltname ?? '').matchAll(/DNS:([\w.-]+)/g)].map(([, name = '']) => name),
  ].filter((name) => checkServerIdentity(name, cert) === undefined);
  const resolved = await Promise.allSettled(names.map((name) => lookup(name, { all: true, family })));
  const index = resolved.findIndex((r) => r.status === 'fulfilled' && r.value.every((e) => e.address === ip));
  return index < 0 ? address : `${names[index] ?? ''}:${port}`;
}

export const hasNoUsableName = async (address: string, tls: TlsSettings): Promise<boolean> =>
  isWrongName(await tryHandshake(await certifiedAddress(address, tls), tls));

/** `reply` is undefined if the server could not be reached, and `failure` then gives the reason. */
export interface Located<T> {
  readonly address: string;
  readonly reply?: T;
  readonly failure?: string;
}

/**
 * Finds the first candidate address at which `query` succeeds. If there is none, the operator is asked for the
 * address, so calls must not be concurrent.
 */
export async function locateServer<T>(
  candidates: readonly string[],
  {
    tls,
    prompts,
  }: { readonly tls: TlsSettings | undefined; readonly prompts?: DiscoveryPrompts | undefined },
  query: (address: string) => Promise<T>,
): Promise<Located<T>> {
  const failures: string[] = [];
  for (const candidate of new Set(candidates)) {
    const address = await certifiedAddress(candidate, tls);
    try {
      return { address, reply: await query(address) };
    } catch (error) {
      failures.push(messageOf(error));
    }
  }
  const [[reported = ''], failure] = [candidates, failures.join('; ')];
  if (!prompts) return { address: reported, failure };
  const address = await prompts.askAddress(reported, failure);
  return { address, reply: await query(address) };
}

export const unreachableNotes = ({ failure }: Located<unknown>): string[] =>
  failure === undefined ? [] : [`correct the address of this server, which could not be reached: ${failure}`];
