import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { inCheckout } from '../../checkout.js';
import { cacheDirectory } from '../../find-binary.js';

/** Writes a fixture, and compresses it if its name ends in `.gz`. */
export function writeFixture(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, path.endsWith('.gz') ? gzipSync(text, { level: 9 }) : text);
}

export function writeJson(path: string, value: unknown): void {
  writeFixture(path, `${JSON.stringify(value, undefined, path.endsWith('.gz') ? 0 : 1)}\n`);
}

/** Replaces the paths and the name of the recording host. */
export const anonymize = (text: string): string =>
  text
    .replaceAll(
      new RegExp(`${RegExp.escape(tmpdir())}/rollgate-scenario-\\w+(/cluster)?`, 'g'),
      '/srv/orders',
    )
    .replaceAll(/\/[\w./-]*\/rollgate-dev-\d+/g, '/opt/artifacts')
    .replaceAll(tmpdir(), '/srv')
    .replaceAll(cacheDirectory(), '/var/cache/rollgate')
    .replaceAll(inCheckout().replace(/\/$/, ''), '/opt/rollgate')
    .replaceAll(new RegExp(`(?<=\\d@)${RegExp.escape(hostname())}\\b`, 'g'), 'worker');

/** Copies the text files whose relative path matches `pattern`. Journals of the write probe are compressed. */
export function copyRecords(from: string, to: string, pattern: RegExp): void {
  const paths = readdirSync(from, { recursive: true, encoding: 'utf8' }).filter((path) => pattern.test(path));
  if (paths.length === 0) throw new Error(`${from} contains no file that matches ${String(pattern)}`);
  for (const path of paths) {
    const text = anonymize(readFileSync(join(from, path), 'utf8'));
    writeFixture(join(to, path.replace(/\.journal$/, '$&.gz')), text);
  }
}
