import { type ClientBase, escapeLiteral } from 'pg';
import { bookkeeping } from '../../server/objects.js';

const sandbox = `${bookkeeping}.as_owner`;

/**
 * Runs statements with the privileges of `owner` (a quoted role name), in the transaction of a superuser.
 *
 * SET ROLE would not be safe, because a user-defined function can undo it, or leave a deferred trigger or a
 * setting behind. PostgreSQL prevents that in a security-restricted operation, in which REFRESH MATERIALIZED
 * VIEW runs its query as the view's owner. The statements therefore run from the query of a throwaway view.
 */
export async function runAsOwner(client: ClientBase, owner: string, statements: string): Promise<void> {
  await client.query(`
    CREATE FUNCTION ${sandbox}(text) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN EXECUTE $1; RETURN true; END';
    GRANT EXECUTE ON FUNCTION ${sandbox} TO ${owner};
    CREATE MATERIALIZED VIEW ${sandbox} AS SELECT ${sandbox}(${escapeLiteral(statements)}) WITH NO DATA;
    ALTER MATERIALIZED VIEW ${sandbox} OWNER TO ${owner};
    REFRESH MATERIALIZED VIEW ${sandbox};
    DROP MATERIALIZED VIEW ${sandbox};
    DROP FUNCTION ${sandbox}`);
}
