import { type NodeId, RollgateError } from '../../core/index.js';
import { errorCode } from '../../util/errors.js';
import { chain } from './gateway.js';
import type { EtcdSettings } from './settings.js';

/** https://nodejs.org/api/tls.html#x509-certificate-error-codes */
const untrusted = /^(UNABLE_TO_(VERIFY_LEAF_SIGNATURE|GET_ISSUER_CERT\w*)|\w*SELF_SIGNED_CERT\w*)$/;
/** The alerts of TLS by which a server refuses a client without one, https://www.rfc-editor.org/rfc/rfc8446#section-6.2 */
const wanted = /ALERT_(CERTIFICATE_REQUIRED|BAD_CERTIFICATE|HANDSHAKE_FAILURE)/;

/** Why a member that runs is not understood by TLS, where the failure tells that. `undefined`: nothing of that kind. */
export function certificateFault(
  node: NodeId,
  error: unknown,
  tls: EtcdSettings['tls'],
): RollgateError | undefined {
  const codes = chain(error).map((e) => errorCode(e) ?? '');
  const fault = (seen: string, remedy: string): RollgateError =>
    new RollgateError('SYSTEM_UNREACHABLE', `${node} ${seen}`, remedy, { cause: error });
  if (codes.some((code) => untrusted.test(code))) {
    return fault(
      'presented a certificate signed by an untrusted certificate authority',
      'Specify the CA certificate file in settings.tls.ca, or with --ca for rollgate discover.',
    );
  }
  // With TLS 1.3 the alert comes after the handshake, and mostly as a connection that ends.
  const ends =
    tls !== undefined &&
    tls.cert === undefined &&
    codes.some((code) => /^(UND_ERR_SOCKET|ECONNRESET)$/.test(code));
  if (!ends && !codes.some((code) => wanted.test(code))) return undefined;
  return fault(
    'closed the connection, probably because it requires a client certificate (--client-cert-auth)',
    'Specify the client certificate and key in settings.tls.cert and settings.tls.key, or with --cert and --key for rollgate discover.',
  );
}
