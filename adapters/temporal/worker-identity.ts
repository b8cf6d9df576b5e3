import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { hostname } from 'node:os';

/*
 * Workers include the rollgate version in their Temporal identity, so that clients can detect a version
 * mismatch.
 */

const { version: packageVersion } = JSON.parse(
  readFileSync(createRequire(import.meta.url).resolve('rollgate/package.json'), 'utf8'),
) as { version: string };

export const version = packageVersion;

/** The identity starts with the SDK's default, `<pid>@<host>`. */
export const workerIdentity = (fingerprint?: string): string =>
  `${process.pid}@${hostname()}${fingerprint === undefined ? '' : ` inventory/${fingerprint}`} rollgate/${version}`;

/** Returns undefined if the worker has no inventory. */
export const inventoryKeyOf = (identity: string): string | undefined =>
  / inventory\/(\S+)/.exec(identity)?.[1];

export const workerName = (identity: string | null | undefined): string => identity?.split(' ', 1)[0] ?? '';

export function versionMismatch(identity: string): string | undefined {
  const [, workerVersion] = / rollgate\/(\S+)$/.exec(identity) ?? [];
  if (workerVersion === undefined || workerVersion === version) return undefined;
  return `worker ${workerName(identity)} runs rollgate ${workerVersion}, but this client is version ${version}`;
}
