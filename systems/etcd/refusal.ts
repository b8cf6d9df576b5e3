import { z } from 'zod';
import { type NodeId, RollgateError } from '../../core/index.js';

/** https://grpc.io/docs/guides/status-codes/ */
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

/** A member answered, and said no. */
export class EtcdError extends Error {
  override readonly name = 'EtcdError';
  constructor(
    readonly code: number,
    message: string,
  ) {
    super(message);
  }
}

const Refusal = z.looseObject({
  code: z.number().optional(),
  message: z.string().optional(),
  error: z.union([z.string(), z.looseObject({ message: z.string() })]).optional(),
});

/** What the gateway says no with. */
export function refusal(text: string, status: number): EtcdError {
  try {
    const { code, message, error } = Refusal.parse(JSON.parse(text));
    const said = message ?? (typeof error === 'string' ? error : error?.message);
    return new EtcdError(code ?? grpcCode.unknown, said ?? `HTTP ${status}`);
  } catch {
    const code = status === 404 ? grpcCode.notFound : grpcCode.unknown;
    return new EtcdError(code, `HTTP ${status}: ${text.slice(0, 200).trim()}`);
  }
}

/** Whether a member responded that it cannot serve the request at the moment. */
export const isTransient = (error: unknown): boolean =>
  error instanceof EtcdError &&
  (error.code === grpcCode.deadlineExceeded || error.code === grpcCode.unavailable);

/** Codes by which a member says that this user may not. */
const forbidden: readonly number[] = [grpcCode.permissionDenied, grpcCode.unauthenticated];

/** etcd's answers as errors of the catalogue, in etcd's own words; anything else stays what it is. */
export function asRollgateError(error: unknown, node: NodeId, doing: string, remedy: string): unknown {
  if (!(error instanceof EtcdError)) return error;
  if (isTransient(error)) {
    return new RollgateError(
      'SYSTEM_UNREACHABLE',
      `${node} could not ${doing}: ${error.message}`,
      'Make sure that the cluster has a leader and a quorum, then retry.',
      { cause: error },
    );
  }
  return new RollgateError(
    'SYSTEM_REFUSED',
    `${node} rejected the request to ${doing}: ${error.message}`,
    isAuthRefusal(error) ? authRemedy : remedy,
    { cause: error },
  );
}

/**
 * For what goes on when a node is silent or cannot now, and only then.
 * @returns the error as SYSTEM_UNREACHABLE
 * @throws when the node said anything else, or the caller has been cancelled
 */
export function requireNoAnswer(
  error: unknown,
  node: NodeId,
  doing: string,
  signal: AbortSignal,
): RollgateError {
  signal.throwIfAborted();
  const known = asRollgateError(error, node, doing, `Check the server log of ${node}, then retry.`);
  if (!(known instanceof RollgateError) || known.code !== 'SYSTEM_UNREACHABLE') throw known;
  return known;
}

export const authRemedy =
  'Set spec.settings.user and spec.settings.password to the credentials of an etcd user with the root role, which maintenance and membership requests require.';

/**
 * In the words of https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go. Maintenance calls of 3.5 answer with
 * those of https://github.com/etcd-io/etcd/blob/release-3.5/server/auth/store.go, and the code for "unknown".
 */
export const isAuthRefusal = (error: unknown): boolean =>
  error instanceof EtcdError &&
  (forbidden.includes(error.code) ||
    isStaleLogin(error) ||
    /^(etcdserver|auth): (authentication failed|permission denied)/.test(error.message));

/** A token ends with time, with the member that gave it, and when users or roles are changed; and logins may just have begun. */
export const isStaleLogin = (error: unknown): boolean =>
  error instanceof EtcdError &&
  /^(etcdserver|auth): (invalid auth token|revision of auth store is old|revision in header is old|user name is empty)$/.test(
    error.message,
  );
