import type { ClientBase } from 'pg';
import type { ClusterSpec } from '../../../../core/index.js';
import { onPrimary } from '../server/primary.js';
import { queryValues, transaction } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { readFact, writeFact } from './bookkeeping.js';
import { applyRole } from '../server/objects.js';

/*
 * Tracks the superusers on the target of a major upgrade, to detect a privilege escalation before the
 * cutover.
 */

/** The bookkeeping fact that lists the target's superusers from before anything was copied. */
const superusersFact = 'superusers';

const readSuperusers = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `SELECT quote_ident(rolname) FROM pg_roles r WHERE rolsuper
 AND NOT (rolname = '${applyRole}' AND EXISTS (SELECT FROM pg_subscription WHERE subowner = r.oid)) ORDER BY 1`,
  );

export const recordSuperusers = (sessions: Sessions, destination: ClusterSpec): Promise<void> =>
  onPrimary(sessions, destination, (client) =>
    transaction(client, async () => {
      if ((await readFact(client, superusersFact)) !== undefined) return;
      await writeFact(client, superusersFact, await readSuperusers(client));
    }),
  );

export async function targetOnlySuperusers(source: ClientBase, destination: ClientBase): Promise<string[]> {
  const onSource = await readSuperusers(source);
  return (await readSuperusers(destination)).filter((role) => !onSource.includes(role));
}

/**
 * Returns the target-only superusers that appeared during the upgrade, or all of them if none were recorded.
 */
export async function newSuperusers(source: ClientBase, destination: ClientBase): Promise<string[]> {
  const before = (await readFact<readonly string[]>(destination, superusersFact)) ?? [];
  return (await targetOnlySuperusers(source, destination)).filter((role) => !before.includes(role));
}
