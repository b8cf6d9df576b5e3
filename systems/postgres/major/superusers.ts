import type { ClientBase } from 'pg';
import type { ClusterSpec } from '../../../core/index.js';
import { onPrimary } from '../server/primary.js';
import { columnOf, transaction } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { readFact, writeFact } from './bookkeeping.js';

/** Fact on the destination: who was a superuser there before anything of the source came. */
const superusersFact = 'superusers';

/** Quoted where it must be. */
const superusers = (client: ClientBase): Promise<string[]> =>
  columnOf(client, 'SELECT quote_ident(rolname) FROM pg_roles WHERE rolsuper ORDER BY 1');

/** Idempotent. */
export const rememberSuperusers = (sessions: Sessions, destination: ClusterSpec): Promise<void> =>
  onPrimary(sessions, destination, (client) =>
    transaction(client, async () => {
      if ((await readFact(client, superusersFact)) !== undefined) return;
      await writeFact(client, superusersFact, await superusers(client));
    }),
  );

/** Superusers of the destination that are none on the source. */
export async function moreSuperusers(source: ClientBase, destination: ClientBase): Promise<string[]> {
  const here = await superusers(source);
  return (await superusers(destination)).filter((role) => !here.includes(role));
}

/** Those of them that have become it since the migration began; without a record of who was one, all. */
export async function newSuperusers(source: ClientBase, destination: ClientBase): Promise<string[]> {
  const before = (await readFact<readonly string[]>(destination, superusersFact)) ?? [];
  return (await moreSuperusers(source, destination)).filter((role) => !before.includes(role));
}
