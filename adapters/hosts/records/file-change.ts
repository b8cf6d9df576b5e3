import type { CommonAction, JournalEntry } from './journal.js';

/** A change to a file, and its journal entry. A host applies it atomically, after it checks the fencing token. */
export interface FileChange extends JournalEntry<CommonAction> {
  /** The new content, or undefined to remove the file. */
  readonly content: string | Buffer | undefined;
}

export function dataFileChange(
  path: string,
  present: Buffer | undefined,
  content: FileChange['content'],
): FileChange | undefined {
  if (content === undefined ? !present : present?.equals(Buffer.from(content))) return undefined;
  // The journal names only the path, because the content may include a secret.
  return { action: content === undefined ? 'remove' : 'write', detail: { path }, content };
}
