import { randomBytes, randomUUID } from 'node:crypto';
import { link, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode } from './errors.js';

export async function ensureKeyFile(path: string): Promise<string> {
  const temporary = `${path}.${randomUUID()}`;
  await mkdir(dirname(path), { recursive: true });
  await writeFile(temporary, randomBytes(32).toString('hex'), { mode: 0o600, flush: true });
  try {
    // A link is atomic and never replaces a file, so processes that start concurrently agree on one key.
    await link(temporary, path);
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
  } finally {
    await rm(temporary);
  }
  return path;
}
