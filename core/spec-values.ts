import { z } from 'zod';
import { namePattern, nameRule, versionPattern } from './spec-constants.js';
import { durationMs, durationPattern, durationRules, maxDurationMs } from './spec-durations.js';

const unitBytes = { B: 1, KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3 } as const;

/** Uses the same message for a non-string value, because a bare number needs a unit rather than quotes. */
const withUnit = (pattern: RegExp, expected: string) => z.string(expected).regex(pattern, expected);

/** Parses a duration such as `500ms`, `30s`, `1h30m`, `1w` or `0` to milliseconds. */
export const Duration = withUnit(durationPattern, durationRules.syntax)
  .transform(durationMs)
  .refine((ms) => ms <= maxDurationMs, durationRules.limit);

/** Parses a size such as `0B`, `64KiB`, `16MiB` or `1GiB` to bytes. */
export const Size = withUnit(
  /^\d+(\.\d+)?(B|KiB|MiB|GiB)$/,
  'a size such as 0B, 64KiB, 16MiB or 1GiB',
).transform((text) => {
  const match = /^([\d.]+)(B|KiB|MiB|GiB)$/.exec(text);
  if (!match) throw new TypeError(`invalid size: ${text}`);
  return Math.round(Number(match[1]) * unitBytes[match[2] as keyof typeof unitBytes]);
});

/** A name that is safe in workflow ids, file names and SQL identifiers made from it. */
export const Name = z.string().regex(namePattern, nameRule);

/**
 * Node names allow more characters than {@link Name}, because they must match existing names, such as
 * Patroni's.
 */
export const NodeName = z
  .string()
  .regex(
    /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/,
    'a name of up to 63 letters, digits, "-", "_" and "." that starts and ends with a letter or digit',
  );

/** A reference to a secret, never the secret: `env:NAME` or `file:/absolute/path`. Resolved in activities. */
export const SecretRef = z
  .string()
  .regex(
    /^(env:[A-Za-z_][A-Za-z0-9_]*|file:\/.+)$/,
    'a secret reference such as env:NAME or file:/absolute/path',
  );
export type SecretRef = z.infer<typeof SecretRef>;

export const VersionText = z.string().regex(versionPattern, 'a version such as "17.10"');
export const Sha256 = z.string().regex(/^[0-9a-f]{64}$/, '64 hexadecimal digits');

/** `host:port`, with an IPv6 host in brackets and a port from 1 to 65535. */
export const Address = z
  .string()
  .regex(
    /^(\[[0-9a-fA-F:]+\]|[A-Za-z0-9._-]+):([1-9]\d{0,3}|[1-5]\d{4}|6[0-4]\d{3}|65[0-4]\d\d|655[0-2]\d|6553[0-5])$/,
    'an address such as db-1.example:5432, with a port up to 65535',
  );
