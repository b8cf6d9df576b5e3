import { randomBytes } from 'node:crypto';
import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import { bookkeeping, passGuard } from '../server/objects.js';
import { columnOf, scalar } from '../server/query.js';
import { copiedTable, inTurn, receivedFunction, unlogged } from './bookkeeping.js';

/**
 * Checks, domains and generated columns run functions of whoever made them when a row is copied, by the rights of who
 * copies. So each owner's rows are copied by a role of ours that has the rights of that owner, and may log in: a
 * superuser who takes a lesser role in its session can be made to take its own again.
 */
const copierPrefix = 'rollgate_copy_';

export interface Login {
  readonly user: string;
  readonly password: string;
}

/** Who owns a table; `undefined`: a superuser, whose tables run no code of others, see `PG_CODE_OF_OTHERS`. */
export const lesserOwner = (client: ClientBase, table: string): Promise<string | undefined> =>
  scalar(
    client,
    `SELECT r.rolname FROM pg_class c JOIN pg_roles r ON r.oid = c.relowner
      WHERE c.oid = to_regclass($1) AND NOT r.rolsuper`,
    [table],
  );

/** A role for one session, with the rights of `owner` and to write down what it has copied. */
export async function makeCopier(client: ClientBase, owner: string): Promise<Login> {
  const login = {
    user: copierPrefix + randomBytes(8).toString('hex'),
    password: randomBytes(24).toString('hex'),
  };
  const role = escapeIdentifier(login.user);
  await inTurn(client, async () => {
    await client.query(unlogged);
    await client.query(passGuard);
    const database = (await scalar<string>(client, 'SELECT current_database()')) ?? '';
    await client.query(
      `CREATE ROLE ${role} LOGIN CONNECTION LIMIT 1 PASSWORD ${escapeLiteral(login.password)};
       GRANT ${escapeIdentifier(owner)} TO ${role} WITH INHERIT TRUE, SET FALSE;
       GRANT SET ON PARAMETER session_replication_role TO ${role};
       GRANT CONNECT ON DATABASE ${escapeIdentifier(database)} TO ${role};
       GRANT USAGE ON SCHEMA ${bookkeeping} TO ${role};
       GRANT EXECUTE ON FUNCTION ${receivedFunction} TO ${role};
       GRANT SELECT, INSERT, DELETE ON ${copiedTable} TO ${role}`,
    );
  });
  return login;
}

/** Remove those whose names begin so, by default all, with whatever was made by them. Idempotent. */
export async function dropCopiers(client: ClientBase, prefix = copierPrefix): Promise<void> {
  const those = 'SELECT rolname FROM pg_roles WHERE starts_with(rolname, $1) ORDER BY 1';
  await inTurn(client, async () => {
    await client.query(passGuard);
    for (const name of await columnOf<string>(client, those, [prefix])) {
      const role = escapeIdentifier(name);
      await client.query('SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = $1', [
        name,
      ]);
      await client.query(`DROP OWNED BY ${role} CASCADE; DROP ROLE ${role}`);
    }
  });
}
