const prefix = 'test setup failed: ';

/**
 * A test is retried only if its cluster could not be created, which is before rollgate or a client has used it. Any other failure may
 * be a lost write, a second primary or a client error, whatever its message says.
 */
export const retry = { count: 1, condition: new RegExp(`^${prefix}`) };

/** Marks an error as one that permits a retry. */
export function failSetup(cause: unknown): never {
  throw new Error(`${prefix}${String(cause)}`, { cause });
}
