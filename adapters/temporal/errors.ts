import {
  isGrpcServiceError,
  NamespaceNotFoundError,
  WorkflowFailedError,
  WorkflowNotFoundError,
} from '@temporalio/client';
import { ApplicationFailure, TerminatedFailure, CancelledFailure, TimeoutFailure } from '@temporalio/common';
import { errorCatalogue, messageOf, RollgateError, type ErrorCode } from '../../core/index.js';

/** See https://grpc.io/docs/guides/status-codes/. */
export const grpcCode = {
  cancelled: 1,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  failedPrecondition: 9,
  unavailable: 14,
  unauthenticated: 16,
} as const;

export const causeChain = (error: unknown): unknown[] =>
  error instanceof Error && error.cause !== undefined ? [error, ...causeChain(error.cause)] : [error];

export const grpcErrorIn = (error: unknown): { code: number; details: string } | undefined =>
  causeChain(error).find(isGrpcServiceError);

/** The SDK does not convert the errors of raw requests, or of a request for a history. */
const missingNamespaceIn = (error: unknown): string | undefined =>
  /^Namespace (.+) is not found\.$/.exec(grpcErrorIn(error)?.details ?? '')?.[1];

/** An overloaded server can report an existing namespace as missing, with the same status as a missing workflow. */
export const isWorkflowMissing = (error: unknown): boolean =>
  grpcErrorIn(error)?.code === grpcCode.notFound && missingNamespaceIn(error) === undefined;

export const hasCode = (error: unknown, ...codes: readonly ErrorCode[]): boolean =>
  error instanceof RollgateError && codes.includes(error.code);

/** @param subject - Names the object of the request in messages, such as `rollgate/orders`. */
export function asRollgateError(error: unknown, subject: string): RollgateError {
  if (error instanceof RollgateError) return error;
  if (error instanceof NamespaceNotFoundError) return noNamespace(error.namespace, error);
  if (error instanceof WorkflowNotFoundError) return notFound(subject, error);
  if (error instanceof WorkflowFailedError) return workflowFailure(error, subject);
  // The SDK reports a payload that is still encoded by a codec with this message and no error code.
  if (rootMessage(error).startsWith('Unknown encoding')) return missingCodec(error, subject);
  const namespace = missingNamespaceIn(error);
  if (namespace !== undefined) return noNamespace(namespace, error);
  if (isWorkflowMissing(error)) return notFound(subject, error);
  const status = grpcErrorIn(error)?.code;
  const noResponseCodes = [grpcCode.unavailable, grpcCode.deadlineExceeded, grpcCode.cancelled];
  if (noResponseCodes.some((code) => code === status)) return noResponse(error, subject);
  if (status === grpcCode.permissionDenied || status === grpcCode.unauthenticated)
    return accessDenied(error, subject);
  return fallbackError(error, subject);
}

export const rethrowFor =
  (subject: string) =>
  (error: unknown): never => {
    throw asRollgateError(error, subject);
  };

const missingCodec = (error: unknown, subject: string): RollgateError =>
  new RollgateError(
    'USAGE',
    `could not decode the Temporal data for ${subject} because this client has no matching payload codec: ${rootMessage(error)}`,
    'Specify the codec that the workers use, with --codec FILE or ROLLGATE_CODEC.',
    { cause: error },
  );

const noResponse = (error: unknown, subject: string): RollgateError =>
  new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `the Temporal server did not respond to a request for ${subject}: ${rootMessage(error)}`,
    'Check that the Temporal server is running and reachable, then try again. A status request also needs a running worker. Runs in progress are not affected as long as the workers can reach the server.',
    { cause: error },
  );

const accessDenied = (error: unknown, subject: string): RollgateError =>
  new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `the Temporal server denied a request for ${subject}: ${rootMessage(error)}`,
    'Configure an API key or client certificate with read and write access to the Temporal namespace.',
    { cause: error },
  );

export const noNamespace = (namespace: string, error: unknown): RollgateError =>
  new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `namespace ${namespace} does not exist on the Temporal server`,
    `Set TEMPORAL_NAMESPACE to an existing namespace, or create the namespace with: temporal operator namespace create --namespace ${namespace}`,
    { cause: error },
  );

const notFound = (subject: string, cause: unknown): RollgateError =>
  new RollgateError(
    'RUN_NOT_FOUND',
    `no run found for ${subject}`,
    'Use "rollgate list" to list the runs in this namespace, or "rollgate train list" for release trains.',
    { cause },
  );

/** Returns whether a start or list request failed because a search attribute is not registered. */
export const lacksSearchAttribute = (error: unknown): boolean =>
  grpcErrorIn(error)?.code === grpcCode.invalidArgument && rootMessage(error).includes('search attribute');

/** Workers register the search attributes at startup, so a missing attribute suggests that none has run. */
const fallbackError = (error: unknown, subject: string): RollgateError =>
  lacksSearchAttribute(error)
    ? new RollgateError(
        'NO_WORKER',
        `no worker has registered rollgate's search attributes in the Temporal namespace: ${rootMessage(error)}`,
        'Run "rollgate worker", which registers the search attributes at startup. If the worker lacks permission, use the commands that "rollgate doctor" prints.',
        { cause: error },
      )
    : new RollgateError(
        'INTERNAL',
        `unexpected error in a request for ${subject}: ${rootMessage(error)}`,
        'Run "rollgate doctor" to check the setup. This client error does not affect a run in progress.',
        { cause: error },
      );

/** Converts the failure of a workflow, keeping the error code and remedy if it has them. */
function workflowFailure(error: WorkflowFailedError, subject: string): RollgateError {
  const failure = causeChain(error).find((cause) => cause instanceof ApplicationFailure);
  if (failure) {
    const code = failure.type ?? '';
    return new RollgateError(
      isErrorCode(code) ? code : 'INTERNAL',
      failure.message,
      remedyOf(failure) ?? 'Inspect the workflow in the Temporal UI.',
      { cause: error },
    );
  }
  return new RollgateError(
    'INTERNAL',
    `${subject} ${describeClosure(error.cause)}`,
    'The run did not undo its temporary changes. Check the cluster with "rollgate doctor -f FILE", then start the run again. The new run continues from the current cluster state.',
    { cause: error },
  );
}

function describeClosure(cause: Error | undefined): string {
  if (cause instanceof TerminatedFailure) return `was terminated in Temporal: ${cause.message}`;
  if (cause instanceof CancelledFailure) return 'was canceled in Temporal';
  if (cause instanceof TimeoutFailure) return 'timed out in Temporal';
  return `failed in Temporal: ${cause === undefined ? 'no cause was recorded' : cause.message}`;
}

function remedyOf(failure: ApplicationFailure): string | undefined {
  const detail: unknown = failure.details?.[0];
  if (typeof detail !== 'object' || detail === null || !('remedy' in detail)) return undefined;
  return typeof detail.remedy === 'string' ? detail.remedy : undefined;
}

export const isErrorCode = (code: string): code is ErrorCode => Object.hasOwn(errorCatalogue, code);

/** Returns the innermost message, because the SDK's outer errors only name the call that failed. */
const rootMessage = (error: unknown): string =>
  grpcErrorIn(error)?.details ?? messageOf(causeChain(error).at(-1));
