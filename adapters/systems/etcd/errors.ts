import { z } from 'zod';
import { type NodeId, RollgateError } from '../../../core/index.js';

/** See https://grpc.io/docs/guides/status-codes/. */
export const grpcCode = {
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  failedPrecondition: 9,
  outOfRange: 11,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/** `code` is the gRPC status code. */
export class EtcdError extends Error {
  override readonly name = 'EtcdError';
  constructor(
    readonly code: number,
    message: string,
  ) {
    super(message);
  }
}

const ErrorBody = z.looseObject({
  code: z.number().optional(),
  message: z.string().optional(),
  error: z.union([z.string(), z.looseObject({ message: z.string() })]).optional(),
});

export function parseEtcdError(text: string, status: number): EtcdError {
  try {
    const { code, message, error } = ErrorBody.parse(JSON.parse(text));
    const reason = message ?? (typeof error === 'string' ? error : error?.message);
    return new EtcdError(code ?? grpcCode.unknown, reason ?? `HTTP ${status}`);
  } catch {
    const code = status === 404 ? grpcCode.notFound : grpcCode.unknown;
    return new EtcdError(code, `HTTP ${status}: ${text.slice(0, 200).trim()}`);
  }
}

/** Whether a member responded that it cannot serve the request at the moment. */
export const isTransient = (error: unknown): boolean =>
  error instanceof EtcdError &&
  (error.code === grpcCode.deadlineExceeded || error.code === grpcCode.unavailable);

const authCodes: readonly number[] = [grpcCode.permissionDenied, grpcCode.unauthenticated];

export function asRollgateError(error: unknown, node: NodeId, action: string, remedy: string): unknown {
  if (!(error instanceof EtcdError)) return error;
  if (isTransient(error)) {
    return new RollgateError(
      'SYSTEM_UNREACHABLE',
      `${node} could not ${action}: ${error.message}`,
      'Make sure that the cluster has a leader and a quorum, then retry.',
      { cause: error },
    );
  }
  return new RollgateError(
    'SYSTEM_REFUSED',
    `${node} rejected the request to ${action}: ${error.message}`,
    isAuthError(error) ? authRemedy : remedy,
    { cause: error },
  );
}

export function throwUnlessUnreachable(
  error: unknown,
  node: NodeId,
  action: string,
  signal: AbortSignal,
): RollgateError {
  signal.throwIfAborted();
  const converted = asRollgateError(error, node, action, `Check the server log of ${node}, then retry.`);
  if (!(converted instanceof RollgateError) || converted.code !== 'SYSTEM_UNREACHABLE') throw converted;
  return converted;
}

export const authRemedy =
  'Set spec.settings.user and spec.settings.password to the credentials of an etcd user with the root role, which maintenance and membership requests require.';

/**
 * The `etcdserver:` messages come from https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go.
 * Maintenance calls in 3.5 instead return the code `unknown` with the `auth:` messages from
 * https://github.com/etcd-io/etcd/blob/release-3.5/server/auth/store.go.
 */
export const isAuthError = (error: unknown): boolean =>
  error instanceof EtcdError &&
  (authCodes.includes(error.code) ||
    isStaleLogin(error) ||
    /^(etcdserver|auth): (authentication failed|permission denied)/.test(error.message));

/**
 * Returns whether logging in again may fix the error. A token becomes invalid when it expires, its issuer
 * restarts, or users or roles change. Authentication may also have just been enabled.
 */
export const isStaleLogin = (error: unknown): boolean =>
  error instanceof EtcdError &&
  /^(etcdserver|auth): (invalid auth token|revision of auth store is old|revision in header is old|user name is empty)$/.test(
    error.message,
  );
