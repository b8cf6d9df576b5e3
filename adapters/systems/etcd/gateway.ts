import { type NodeId, RollgateError } from '../../../core/index.js';
import { errorCode } from '../../util/errors.js';
import { EtcdError } from './errors.js';

/**
 * Explains why the member's gRPC gateway is unusable. These problems persist until the configuration changes.
 * Returns undefined for any other failure.
 */
export function gatewayFault(node: NodeId, error: unknown): RollgateError | undefined {
  const fault = (problem: string, remedy: string): RollgateError =>
    new RollgateError('SYSTEM_REFUSED', `${node} ${problem}`, remedy, { cause: error });
  if (error instanceof EtcdError && /^HTTP 404: 404 page not found/.test(error.message)) {
    return fault(
      'does not serve the gRPC gateway, which rollgate uses to communicate with etcd',
      'Enable the gRPC gateway and restart etcd. Check the --enable-grpc-gateway flag, the ETCD_ENABLE_GRPC_GATEWAY variable and the enable-grpc-gateway key in the configuration file.',
    );
  }
  // See `accessController` in https://github.com/etcd-io/etcd/blob/main/server/embed/serve.go.
  if (error instanceof EtcdError && error.message.includes('CommonName of client')) {
    return fault(
      'rejected the client certificate: with authentication enabled, the gRPC gateway does not accept certificates that have a Common Name',
      'Use a client certificate without a Common Name in settings.tls, and specify the etcd user in settings.user.',
    );
  }
  if (error instanceof EtcdError && internalConnectionError.test(error.message)) {
    return fault(
      `reported that its gRPC gateway cannot connect to its own gRPC endpoint: ${error.message}`,
      'With --client-cert-auth, the gateway authenticates with the certificate in --cert-file. Reissue that certificate with the clientAuth extended key usage, or provide a separate one with --client-cert-file and --client-key-file.',
    );
  }
  if (causeChain(error).some((e) => http2Only.test(`${errorCode(e) ?? e.name} ${e.message}`))) {
    return fault(
      'serves only gRPC, not HTTP, at the configured address',
      'If etcd runs with --listen-client-http-urls, use that address in the cluster file and with rollgate discover.',
    );
  }
  return undefined;
}

/** Matches errors on the gateway's internal connection to the gRPC endpoint of the same process. */
const internalConnectionError =
  /^(connection error: |(write|read) tcp |error reading server preface|transport: )/;
/** Matches the errors that undici and OpenSSL raise when a server speaks only HTTP/2. */
const http2Only =
  /^(HTTPParserError|HPE_|ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL)|no application protocol/;

export const causeChain = (error: unknown): readonly Error[] =>
  error instanceof Error ? [error, ...causeChain(error.cause)] : [];
