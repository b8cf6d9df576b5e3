import { randomInt } from 'node:crypto';
import { escapeIdentifier } from 'pg';
import type { EffectContext } from '../../../../../core/index.js';
import type { Server } from '../../server/primary.js';
import { queryRows, scalar } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { factTable, hasBookkeeping, writeFact } from '../bookkeeping.js';
import { longSession } from '../long-session.js';
import { hasUserObjects, localeOptions, readLocale } from '../obstacles/databases.js';
import { isSchemaCopied } from '../schema.js';
import type { Servers } from '../servers.js';
import { isValidDatabase, missingDatabases } from './record.js';
import { serverIn } from './scope.js';

/*
 * Creates the additional databases that the target lacks, and drops them in a rollback. CREATE DATABASE cannot
 * commit together with a fact, so rollgate records a random OID first and creates the database with that OID. A
 * database that an operator creates under the same name is therefore never dropped.
 */

/** The name prefix of the facts in the target's main database. The OID follows. */
const createdFact = 'created-database/';

/** The owner, privileges, settings and tablespace are copied later, as for the main database. Idempotent. */
export async function createDatabases(
  sessions: Sessions,
  { source, destination }: Servers,
  names: readonly string[],
  ctx: EffectContext,
): Promise<void> {
  for (const name of await missingDatabases(destination, names)) {
    const options = await serverIn(sessions, source, name).withClient(async (client) => {
      const query = 'SELECT datistemplate FROM pg_database WHERE datname = current_database()';
      return `${localeOptions(await readLocale({ client }))} IS_TEMPLATE ${String(await scalar(client, query))}`;
    });
    const oid = randomInt(2 ** 30, 2 ** 31);
    await destination.withClient((client) => writeFact(client, `${createdFact}${oid}`, name));
    await longSession(destination, ctx, { name: 'database' }, (client) =>
      client.query(`CREATE DATABASE ${escapeIdentifier(name)} TEMPLATE template0 OID ${oid} ${options}`),
    );
  }
}

/** Replication must be stopped. A database in which a client created objects before the copy is kept. */
export async function dropCreatedDatabases(
  sessions: Sessions,
  destination: Server,
  ctx: EffectContext,
): Promise<void> {
  if (!(await destination.withClient(hasBookkeeping))) return;
  const created = await destination.withClient((client) =>
    queryRows<{ name: string; isValid: boolean }>(
      client,
      `SELECT datname AS name, ${isValidDatabase} AS "isValid"
         FROM pg_database d JOIN ${factTable} f ON f.name = '${createdFact}' || d.oid AND f.value = to_jsonb(datname)`,
    ),
  );
  for (const { name, isValid } of created) {
    const hasForeignObjects =
      isValid &&
      !(await serverIn(sessions, destination, name).withClient(isSchemaCopied)) &&
      (await hasUserObjects(sessions, destination, name));
    if (hasForeignObjects) continue;
    await longSession(destination, ctx, { name: 'discard' }, async (client) => {
      if (isValid) await client.query(`ALTER DATABASE ${escapeIdentifier(name)} IS_TEMPLATE false`);
      await client.query(`DROP DATABASE IF EXISTS ${escapeIdentifier(name)} WITH (FORCE)`);
    });
  }
}
