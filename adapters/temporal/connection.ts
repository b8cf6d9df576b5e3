import { isIP } from 'node:net';
import { getCACertificates } from 'node:tls';
import { Connection, type ConnectionOptions } from '@temporalio/client';
import { type ClientConnectConfig, loadClientConnectConfig } from '@temporalio/envconfig';
import type { NativeConnectionOptions } from '@temporalio/worker';
import { messageOf, RollgateError, searchAttributes } from '../../core/index.js';
import { grpcCode, grpcErrorIn } from './errors.js';
import { retryInterceptors } from './retry.js';
import proto from '@temporalio/proto';

/** Allows for a TLS handshake with a distant server, but fails before a command appears to hang. */
const connectTimeoutMs = 5000;

/** The SDK's default address. */
const defaultAddress = 'localhost:7233';

/** An open Temporal connection and the configured namespace, as returned by {@link connectTemporal}. */
export interface TemporalConnection {
  readonly connection: Connection;
  readonly namespace: string;
}

/**
 * Connects to Temporal with the SDK's standard [environment
 * configuration](https://docs.temporal.io/develop/environment-configuration). The caller must close the
 * connection.
 *
 * Settings come from `TEMPORAL_ADDRESS`, `TEMPORAL_NAMESPACE`, `TEMPORAL_API_KEY` and `TEMPORAL_TLS_*`, and
 * from the `temporal.toml` profile selected by `TEMPORAL_CONFIG_FILE` and `TEMPORAL_PROFILE`. Setting an API
 * key enables TLS by default.
 *
 * @throws A `RollgateError` with code `TEMPORAL_UNREACHABLE` if the server does not respond within five
 * seconds, or `USAGE` if the configuration cannot be read.
 */
export async function connectTemporal(): Promise<TemporalConnection> {
  const { connectionOptions, namespace } = environmentConfig();
  const { address, apiKey, tls, metadata } = connectionOptions;
  const connection = openLazily({
    ...(address === undefined ? {} : { address }),
    ...(apiKey === undefined ? {} : { apiKey }),
    ...(metadata === undefined ? {} : { metadata }),
    ...tlsOptions(address ?? defaultAddress, tls ?? apiKey !== undefined),
    connectTimeout: connectTimeoutMs,
  });
  try {
    await connection.ensureConnected();
  } catch (error) {
    await connection.close();
    throw connectionError(address ?? defaultAddress, error);
  }
  return { connection, namespace: namespace ?? 'default' };
}

/**
 * grpc-js always sends the server's name as SNI, where Node.js rejects an IP address. For an IP address, send a
 * placeholder, and verify the certificate against the address.
 */
function tlsOptions(address: string, tls: ConnectionOptions['tls']): ConnectionOptions {
  const { serverNameOverride, ...config } = (tls !== true && tls) || {};
  const name = serverNameOverride ?? address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
  if (!tls || isIP(name) === 0) return { tls };
  // The SDK accepts `verificationServerNames` only with explicit root certificates.
  const roots = config.serverRootCACertificate ?? Buffer.from(getCACertificates().join('\n'));
  return {
    tls: { ...config, serverRootCACertificate: roots, verificationServerNames: [name] },
    channelArgs: { 'grpc.ssl_target_name_override': 'temporal.invalid' },
  };
}

/** @throws `USAGE` if the configuration cannot be read. */
export function nativeConnectOptions(): NativeConnectionOptions {
  return environmentConfig().connectionOptions;
}

export const temporalAddress = (): string => environmentConfig().connectionOptions.address ?? defaultAddress;

/** A page of a large history can exceed gRPC's default of 4 MB. The SDK's own setting lacks the prefix and is ignored. */
const largeResponses = { 'grpc.max_receive_message_length': 128 * 2 ** 20 };

/** `HTTPS_PROXY` must not redirect the connection to the embedded server. */
export const connectLoopback = (address: string): TemporalConnection => ({
  connection: openLazily({ address, channelArgs: { 'grpc.enable_http_proxy': 0 } }),
  namespace: 'default',
});

export function isTemporalConfigured(env: Readonly<Record<string, string | undefined>>): boolean {
  const variables = Object.entries(env).filter((entry): entry is [string, string] => Boolean(entry[1]));
  const { connectionOptions, namespace } = environmentConfig(Object.fromEntries(variables));
  const { address, apiKey, tls } = connectionOptions;
  return [address, apiKey, tls, namespace !== 'default' && namespace].some(Boolean);
}

function environmentConfig(overrideEnvVars?: Record<string, string>): ClientConnectConfig {
  try {
    return loadClientConnectConfig({ overrideEnvVars });
  } catch (error) {
    throw badConfiguration(error);
  }
}

function openLazily(options: ConnectionOptions): Connection {
  try {
    return Connection.lazy({
      ...options,
      interceptors: retryInterceptors(),
      channelArgs: { ...largeResponses, ...options.channelArgs },
    });
  } catch (error) {
    throw badConfiguration(error);
  }
}

const badConfiguration = (error: unknown): RollgateError =>
  new RollgateError(
    'USAGE',
    `invalid Temporal connection settings: ${messageOf(error)}`,
    'Correct the TEMPORAL_* environment variables, or the profile selected by TEMPORAL_CONFIG_FILE and TEMPORAL_PROFILE.',
    { cause: error },
  );

/** The gRPC status codes with which a reachable server rejects the client's credentials. */
const authFailures: Readonly<Record<number, string>> = { 7: 'permission denied', 16: 'not authenticated' };

function connectionError(address: string, error: unknown): RollgateError {
  const grpc = grpcErrorIn(error);
  const authFailure = grpc && authFailures[grpc.code];
  if (authFailure !== undefined) {
    return new RollgateError(
      'TEMPORAL_UNREACHABLE',
      `the Temporal server at ${address} rejected the connection: ${authFailure}`,
      'Set TEMPORAL_API_KEY, or TEMPORAL_TLS_CLIENT_CERT_PATH and TEMPORAL_TLS_CLIENT_KEY_PATH, for this server.',
      { cause: error },
    );
  }
  return new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `could not connect to Temporal at ${address} within ${connectTimeoutMs / 1000} s: ${grpc?.details ?? messageOf(error)}`,
    'Set TEMPORAL_ADDRESS to a running server, and set TEMPORAL_TLS or TEMPORAL_API_KEY if the server requires them. To start a development server, run: temporal server start-dev --db-filename temporal.db',
    { cause: error },
  );
}

/** Unlike the name and address of a namespace, its ID is unique across Temporal servers. */
export async function readNamespaceId(connection: Connection, namespace: string): Promise<string> {
  const { namespaceInfo } = await connection.workflowService.describeNamespace({ namespace });
  const id = namespaceInfo?.id ?? '';
  if (id !== '') return id;
  throw new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `the Temporal server did not return an ID for namespace ${namespace}`,
    'Use a Temporal server whose DescribeNamespace response includes the namespace ID. rollgate needs the ID to prevent runs on two Temporal servers from changing the same node.',
  );
}

const { INDEXED_VALUE_TYPE_KEYWORD } = proto.temporal.api.enums.v1.IndexedValueType;

/**
 * Each attribute is tested with a query, because many API keys, and all on Temporal Cloud, are not permitted
 * to list the attributes.
 */
export async function missingSearchAttributes(
  connection: Connection,
  namespace: string,
  names: readonly string[] = Object.values(searchAttributes),
): Promise<string[]> {
  const missing: string[] = [];
  for (const name of names) {
    try {
      await connection.workflowService.countWorkflowExecutions({ namespace, query: `${name} = 'none'` });
    } catch (error) {
      if (grpcErrorIn(error)?.code !== grpcCode.invalidArgument) throw error;
      missing.push(name);
    }
  }
  return missing;
}

export function registrationCommands(namespace: string, names: readonly string[]): string {
  const flags = names.map((name) => `--name ${name} --type Keyword`).join(' ');
  const cloudFlags = names.map((name) => `--search-attribute ${name}=Keyword`).join(' ');
  return [
    `temporal operator search-attribute create --namespace ${namespace} ${flags}`,
    `on Temporal Cloud: tcld namespace search-attributes add --namespace ${namespace} ${cloudFlags}`,
  ].join('; ');
}

/** Several workers can safely call this concurrently. */
export async function registerSearchAttributes(
  connection: Connection,
  namespace: string,
  names?: readonly string[],
): Promise<void> {
  const missing = await missingSearchAttributes(connection, namespace, names);
  if (missing.length === 0) return;
  try {
    await connection.operatorService.addSearchAttributes({
      namespace,
      searchAttributes: Object.fromEntries(missing.map((name) => [name, INDEXED_VALUE_TYPE_KEYWORD])),
    });
  } catch (error) {
    if ((await missingSearchAttributes(connection, namespace, names)).length > 0) throw error;
  }
}
