import { type ClientBase, DatabaseError } from 'pg';
import { hasSqlState, queryValues } from '../server/query.js';
import { allFinished } from './state.js';

export type WithClient = (body: (client: ClientBase) => Promise<void>) => Promise<void>;

/** The detail of this error names the objects. The details of other errors can contain row data. */
const dependentObjects = '2BP01';

/**
 * Executes the statements that `query` returns, in up to `jobs` sessions.
 * @param wrap Returns the text to send for a statement, or undefined to stop.
 * @returns The error of each statement that failed.
 */
export async function executeAll(
  withClient: WithClient,
  query: string,
  jobs = 1,
  wrap: (statement: string) => string | undefined = (statement) => statement,
): Promise<Map<string, string>> {
  const failed = new Map<string, string>();
  let queue: string[] = [];
  const drain = async (client: ClientBase): Promise<void> => {
    for (;;) {
      const statement = queue.shift();
      const text = statement && wrap(statement);
      if (statement === undefined || text === undefined) return;
      try {
        await client.query(text);
      } catch (error) {
        if (!(error instanceof DatabaseError) || hasSqlState(error, 'admin_shutdown', 'crash_shutdown'))
          throw error;
        failed.set(
          statement,
          error.code === dependentObjects ? `${error.message} (${error.detail ?? ''})` : error.message,
        );
      }
    }
  };
  // The first session does the work alone if the server has no free connections.
  const help = async (): Promise<void> => {
    const session = { isOpen: false };
    await withClient((client) => {
      session.isOpen = true;
      return drain(client);
    }).catch((error: unknown) => {
      if (session.isOpen) throw error;
    });
  };
  await withClient(async (client) => {
    queue = await queryValues<string>(client, query);
    const helpers = queue.slice(1, jobs).map(help);
    await allFinished([drain(client), ...helpers]);
  });
  return failed;
}
