import { userInfo } from 'node:os';

/** Returns the user name, or the UID if the user has no passwd entry. */
export function currentUser(): string {
  try {
    return userInfo().username;
  } catch (error) {
    if (error instanceof Error && 'code' in error) return `uid ${process.getuid?.() ?? 'unknown'}`;
    throw error;
  }
}
