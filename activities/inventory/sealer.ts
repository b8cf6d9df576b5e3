import { createHmac, timingSafeEqual } from 'node:crypto';
import { resolve } from 'node:path';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { RollgateError, type SecretResolver } from '../../core/index.js';
import { ensureKeyFile } from '../../adapters/util/key-file.js';
import type { Sealer } from './guarded-call.js';

/* A token has the form `<key fingerprint>.<compressed JSON>.<HMAC-SHA256>`. Workflow histories store tokens. */

export interface KeyedSealer extends Sealer {
  /** Identifies the key without revealing it. */
  readonly fingerprint: string;
}

/** Anyone who can read a history can test guesses against its tokens, so a password is not enough. */
const minKeyLength = 32;

export function createSealer(key: string): KeyedSealer {
  if (key.length < minKeyLength)
    throw new RollgateError(
      'USAGE',
      `the inventory key has ${key.length} characters, but at least ${minKeyLength} are required`,
      'Generate a key with: openssl rand -hex 32',
    );
  const mac = (...parts: string[]): string =>
    createHmac('sha256', key).update(JSON.stringify(parts)).digest('hex');
  const fingerprint = mac('fingerprint').slice(0, 8);
  const tokenOf = (purpose: string, body: string): string => `${fingerprint}.${body}.${mac(purpose, body)}`;
  return {
    fingerprint,
    seal: (purpose, value) => tokenOf(purpose, deflateRawSync(JSON.stringify(value)).toString('base64url')),
    unseal(purpose, token) {
      if (typeof token !== 'string') return undefined;
      const [, body = ''] = token.split('.');
      const [actual, expected] = [Buffer.from(token), Buffer.from(tokenOf(purpose, body))];
      if (actual.length !== expected.length || !timingSafeEqual(actual, expected)) return undefined;
      return JSON.parse(inflateRawSync(Buffer.from(body, 'base64url')).toString()) as unknown;
    },
  };
}

export const fingerprintOf = (token: unknown): string | undefined =>
  typeof token === 'string' ? /^[0-9a-f]{8}(?=\.)/.exec(token)?.[0] : undefined;

export async function loadSealer(
  reference: string | undefined,
  artifacts: string,
  secrets: SecretResolver,
): Promise<KeyedSealer> {
  const keyFile = resolve(artifacts, '.inventory-key');
  return createSealer(await secrets.resolve(reference ?? `file:${await ensureKeyFile(keyFile)}`));
}
