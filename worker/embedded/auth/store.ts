import { createHash } from 'node:crypto';
import { mkdir, readFile, readlink, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode } from '../../../adapters/util/errors.js';
import { ensureKeyFile } from '../../../adapters/util/key-file.js';

/** The private state that the commands and workers of one user share. */
export interface AuthStore {
  readonly key: Uint8Array;
  /** Assigns a ticket to its first holder, and returns whether that is `holder`. */
  claim(ticketId: string, holder: string): Promise<boolean>;
}

/** Several processes can create and open the store concurrently. */
export async function openAuthStore(directory: string): Promise<AuthStore> {
  const tickets = join(directory, 'tickets');
  await mkdir(tickets, { recursive: true, mode: 0o700 });
  return {
    key: await readFile(await ensureKeyFile(join(directory, 'key'))),
    async claim(ticketId, holder) {
      const name = createHash('sha256').update(ticketId).digest('hex');
      return (await writeOnce(join(tickets, name), holder)) === holder;
    },
  };
}

/** Returns the first value written to `path`. Unlike a file, a symbolic link is created atomically with its content. */
async function writeOnce(path: string, value: string): Promise<string> {
  try {
    await symlink(value, path);
    return value;
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
    return readlink(path);
  }
}
