import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import type { Signer } from '../../../core/policy/spec.js';

/** Generates an SSH key pair, which is removed after the tests of the calling file. */
export function createKey(name: string): { readonly file: string; readonly signer: Signer } {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-key-'));
  afterAll(() => rmSync(directory, { recursive: true }));
  const file = join(directory, name);
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file]);
  return { file, signer: { name, key: readFileSync(`${file}.pub`, 'utf8').trim() } };
}
