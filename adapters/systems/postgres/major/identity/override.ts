import type { ClientBase } from 'pg';
import { counted } from '../../../../../core/format.js';
import { type EffectContext, listed, RollgateError } from '../../../../../core/index.js';
import { guardBypassSetting, rollgatePublications, streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { queryRows, queryValues } from '../../server/query.js';
import { alterEachTable, alteringSession } from '../alter-tables.js';
import {
  exclusiveTransaction,
  factTable,
  quotedName,
  readFact,
  relationName,
  writeFact,
} from '../bookkeeping.js';
import { longSession } from '../long-session.js';
import type { Servers } from '../servers.js';
import { currentIdentity, tablesWithoutIdentity, temporaryIdentity } from './choice.js';
import { readSubscription } from '../stream/subscription.js';

/*
 * UPDATE and DELETE fail on a published table without a replica identity. A major upgrade therefore gives
 * such tables a temporary identity before it creates any publication, and restores the original after it has
 * dropped the last. The target inherits the temporary identities with the schema. Each cluster has its own
 * record of them, so that it can be restored after the other is lost.
 */

export const identitiesFact = 'replica-identities';

/** A quoted table name and two REPLICA IDENTITY clauses. */
interface Override {
  readonly name: string;
  readonly original: string;
  readonly temporary: string;
}

const readOverrides = async (client: ClientBase): Promise<Override[]> =>
  (await readFact<Override[]>(client, identitiesFact)) ?? [];

export async function identityNotes(client: ClientBase): Promise<string[]> {
  const tables = await queryValues<string>(
    client,
    `SELECT ${relationName} || ' (' || ${temporaryIdentity} || ')' FROM ${tablesWithoutIdentity} ORDER BY 1`,
  );
  if (tables.length === 0) return [];
  return [
    `rollgate sets a temporary replica identity on ${counted(tables.length, 'table')} and restores the original afterward; each attempt can block queries on one table for about 100 ms: ${listed(tables)}`,
  ];
}

/**
 * Records and then sets the temporary identities on the source. Call it once DDL is blocked. Idempotent.
 * @throws SYSTEM_REFUSED if a table stays locked
 */
export async function overrideIdentities(source: Server, ctx: EffectContext): Promise<void> {
  const count = await source.withClient((client) =>
    exclusiveTransaction(client, async () => {
      const needed = await queryRows<Override>(
        client,
        `SELECT ${quotedName()} AS name, ${currentIdentity} AS original, ${temporaryIdentity} AS temporary
           FROM ${tablesWithoutIdentity}`,
      );
      const names = new Set(needed.map(({ name }) => name));
      const done = (await readOverrides(client)).filter(({ name }) => !names.has(name));
      if (needed.length > 0) await writeFact(client, identitiesFact, [...done, ...needed]);
      return needed.length;
    }),
  );
  if (count > 0) await changeIdentities(source, 'temporary', ctx);
}

/** Call this function before the target can be finalized. Idempotent. */
export async function copyIdentityRecord({ source, destination }: Servers): Promise<void> {
  // Once the target subscribes, the DDL journal keeps its record current.
  if (await destination.withClient((client) => readSubscription(client, streamName('forward')))) return;
  const overrides = await source.withClient(readOverrides);
  if (overrides.length > 0)
    await destination.withClient((client) => writeFact(client, identitiesFact, overrides));
}

/**
 * Restores the original identities, except those that an operator has changed since. Idempotent.
 * @throws SYSTEM_REFUSED if a table stays locked or is still published
 */
export async function restoreIdentities(server: Server, ctx: EffectContext): Promise<void> {
  if ((await server.withClient(readOverrides)).length === 0) return;
  const publications = await server.withClient((client) =>
    queryValues<string>(client, 'SELECT pubname FROM pg_publication WHERE pubname = ANY ($1)', [
      rollgatePublications,
    ]),
  );
  if (publications.length > 0) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `cannot restore the replica identities on ${server.node}, because publications still need them: ${listed(publications)}`,
      'Retry the cleanup, which drops the publications first.',
    );
  }
  await changeIdentities(server, 'original', ctx);
}

/** Selects the tables that lack the identity `to`, each with the statement that sets it. */
export const selectIdentityChanges = (to: 'original' | 'temporary'): string => `
  SELECT c.oid::regclass::text AS name, format('ALTER TABLE ONLY %s REPLICA IDENTITY %s', o.name, o.${to}) AS statement
    FROM jsonb_to_recordset((SELECT value FROM ${factTable} WHERE name = '${identitiesFact}')) o (name text, original text, temporary text)
    JOIN pg_class c ON c.oid = to_regclass(o.name)
   WHERE ${currentIdentity} = o.${to === 'original' ? 'temporary' : 'original'}`;

const lockRetryMs = 60_000;

const changeIdentities = (server: Server, to: 'original' | 'temporary', ctx: EffectContext): Promise<void> =>
  longSession(server, ctx, alteringSession('replica identities'), async (client) => {
    await client.query(`SET ${guardBypassSetting} = on`);
    const locked = await alterEachTable(client, selectIdentityChanges(to), lockRetryMs, ctx);
    if (locked.length === 0) return;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not set the ${to} replica identities on ${server.node}: long-running transactions hold locks on ${listed(locked)}`,
      'Wait for the blocking transactions (pg_dump, for example) to finish or terminate them, then retry.',
    );
  });
