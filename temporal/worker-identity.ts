import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { hostname } from 'node:os';

const { version: own } = JSON.parse(
  readFileSync(createRequire(import.meta.url).resolve('rollgate/package.json'), 'utf8'),
) as { version: string };

/** Of this package. */
export const version = own;

/** As the SDK names workers, and with our release, so that others can tell. */
export const workerIdentity = (): string => `${process.pid}@${hostname()} rollgate/${version}`;

/** Without its release. */
export const workerName = (identity: string | null | undefined): string => identity?.split(' ', 1)[0] ?? '';

/** Why a worker may not do what this command means; `undefined`: it is of the same release, or does not say. */
export function otherRelease(identity: string): string | undefined {
  const [, found] = / rollgate\/(\S+)$/.exec(identity) ?? [];
  if (found === undefined || found === version) return undefined;
  return `worker ${workerName(identity)} runs rollgate ${found}, but this client is version ${version}`;
}
