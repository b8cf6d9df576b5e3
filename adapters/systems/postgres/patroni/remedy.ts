import type { NodeId } from '../../../../core/index.js';
import type { PatroniSettings } from '../settings.js';

/**
 * Returns the fix for an HTTP error. The matched text comes from `check_access` in
 * https://github.com/patroni/patroni/blob/v4.1.4/patroni/api.py
 */
export function rejectionRemedy(
  node: NodeId,
  { login }: PatroniSettings,
  status: number,
  message: string,
): string {
  if (status === 401) {
    return login
      ? `Correct settings.patroni.login so that it matches restapi.authentication on ${node}.`
      : `Set settings.patroni.login to the user and password in restapi.authentication on ${node}.`;
  }
  if (status !== 403) return `Check the Patroni log on ${node}.`;
  return message.includes('certificate')
    ? `Set settings.patroni.tls.cert and settings.patroni.tls.key. The client certificate must be signed by a CA in restapi.cafile on ${node}.`
    : `Add the worker's address to restapi.allowlist in the Patroni configuration on ${node}, then run patronictl reload.`;
}

/** Returns the fix for a connection failure, based on the error message from OpenSSL or Node.js. */
export function connectionRemedy(node: NodeId, { tls }: PatroniSettings, message: string): string {
  if (/self.signed|issuer|unable to verify/.test(message)) {
    return "Set settings.patroni.tls.ca to a file that contains Patroni's server certificate or its CA. To skip verification instead, set settings.patroni.tls.rejectUnauthorized to false.";
  }
  if (/altnames/.test(message)) {
    return `Set settings.patroni.addresses.${node} to a host name in Patroni's server certificate. To skip verification instead, set settings.patroni.tls.rejectUnauthorized to false.`;
  }
  // A closed connection can be the only symptom of a missing client certificate.
  if (
    /certificate required|handshake failure|alert/.test(message) ||
    (tls && !tls.cert && isClosed(message))
  ) {
    return `Set settings.patroni.tls.cert and settings.patroni.tls.key. The client certificate must be signed by a CA in restapi.cafile on ${node}.`;
  }
  if (/wrong version number|packet length/.test(message)) {
    return 'The Patroni REST API uses plain HTTP, so remove settings.patroni.tls.';
  }
  if (!tls && isClosed(message)) {
    return `If restapi.certfile is set on ${node}, Patroni accepts only HTTPS. In that case, set settings.patroni.tls, including its ca key if you use a private CA.`;
  }
  return `Check that Patroni is running on ${node} and that settings.patroni in the cluster file is correct.`;
}

const isClosed = (message: string): boolean => /other side closed|hang up|ECONNRESET/.test(message);
