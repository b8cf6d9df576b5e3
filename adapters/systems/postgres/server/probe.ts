import { type Client, type ClientConfig, DatabaseError } from 'pg';
import type { ClusterSpec, ProbeClient, ProbeFacet, ProbeKey, WriteOutcome } from '../../../../core/index.js';
import { messageOf } from '../../../../core/index.js';
import type { TransactionCounter, TransactionCounts } from '../../../../core/ports/probe.js';
import { fenceBypass } from './objects.js';
import { locatePrimary, isPrimaryServer } from './primary.js';
import { hasSqlState, isCanceledSyncWait, isQueryTimeout, queryRow, yieldsRows } from './query.js';
import { hasScratchDatabase, locateScratch, scratchDatabase } from './scratch-database.js';
import { probeConfig } from './scratch.js';
import { connect, type Sessions, settingsOf } from './sessions.js';

/**
 * The SQLSTATEs after which a write may still have committed: operator intervention (class 57), connection
 * exception (class 08) and `statement_completion_unknown` (40003).
 * https://www.postgresql.org/docs/17/errcodes-appendix.html
 */
const unknownOutcomeStates = /^(57|08|40003)/;

/**
 * Finds a write that this client has abandoned. A backend that waits for a synchronous standby notices neither a
 * disconnect nor `statement_timeout`, so further writes would use up `max_connections`. Unlike `state` and `query`,
 * `backend_xid` does not depend on `track_activities`.
 */
const abandonedWriteSql = `SELECT FROM pg_stat_activity
  WHERE application_name = current_setting('application_name') AND backend_xid IS NOT NULL`;

export function createProbe(sessions: Sessions): ProbeFacet {
  return {
    connect: (cluster, { name, also }) =>
      createProbeClient(probedNodes(sessions, cluster, also, `rollgate ${name}`)),

    counter: (cluster, also) => createCounter(probedNodes(sessions, cluster, also, 'rollgate probe counter')),

    async *readBack(cluster, runId): AsyncIterable<ProbeKey> {
      const schema = settingsOf(cluster).scratchSchema;
      const primary = await locatePrimary(sessions, cluster);
      const scratch = await locateScratch(cluster, primary);
      const pageSize = 20_000;
      let last = { writer: -1, seq: '-1' };
      for (;;) {
        const after = last;
        const { rows } = await sessions.withClient(
          scratch,
          primary.node,
          (client) =>
            client.query<{ writer: number; seq: string }>(
              `SELECT l.writer, l.seq::text AS seq FROM ${schema}.ledger l
                WHERE l.run_id = $1 AND (l.writer, l.seq) > ($2::int, $3::bigint) ORDER BY l.writer, l.seq LIMIT ${pageSize}`,
              [runId, after.writer, after.seq],
            ),
          { statementTimeoutMs: 60_000 },
        );
        for (const row of rows) yield { runId, writer: row.writer, seq: Number(row.seq) };
        const final = rows.at(-1);
        if (!final || rows.length < pageSize) return;
        last = final;
      }
    },
  };
}

interface ProbedNode {
  readonly node: string;
  readonly schema: string;
  readonly connectTimeout: number;
  config(): Promise<ClientConfig>;
  /** Whether the scratch tables are in their own database. The first session on the node finds out. */
  usesScratchDatabase?: boolean;
}

/**
 * The probe stands for an application, so a fenced database must reject it even if it uses rollgate's role.
 * It still overrides a read-only default, which an operator may have set on a writable primary. That option
 * alone does not pass a fence, which rejects either the login or, with a trigger, the write.
 */
const subjectToFence = (config: ClientConfig): ClientConfig => ({
  ...config,
  options: config.options?.replace(fenceBypass, '-c default_transaction_read_only=off'),
});

/**
 * Lists the nodes to probe. The probe uses rollgate's role, except in a major upgrade to `target`, where it
 * uses an unprivileged role on both clusters.
 */
const probedNodes = (
  sessions: Sessions,
  cluster: ClusterSpec,
  target: ClusterSpec | undefined,
  name: string,
): ProbedNode[] =>
  [cluster, ...(target ? [target] : [])].flatMap((owner) =>
    owner.nodes.map((node) => ({
      node: `${owner.name}/${node.id}`,
      schema: settingsOf(cluster).scratchSchema,
      connectTimeout: settingsOf(owner).connectTimeout,
      config: async () =>
        subjectToFence(
          await (target
            ? probeConfig(sessions, cluster, owner, node, name)
            : sessions.config(owner, node, name)),
        ),
    })),
  );

/**
 * Creates a client that locates the primary like an application with a multi-host connection string. While
 * there is no primary, it polls over open sessions, because authenticating dozens of times per second would
 * slow down the switchover that it measures.
 */
function createProbeClient(nodes: readonly ProbedNode[]): ProbeClient {
  const schema = nodes[0]?.schema ?? '';
  const insert = `INSERT INTO ${schema}.ledger (run_id, writer, seq) VALUES ($1, $2, $3)`;
  let writeSession: Session | undefined;
  let readSession: Session | undefined;
  const candidates = new Map<string, Session>();
  let finishedSearches = 0;
  // A new client may replace one that was stuck.
  let mayHaveAbandonedWrite = true;
  const whyUnwritable = async ({ client }: Session): Promise<string | undefined> => {
    if (!(await isPrimaryServer(client))) return 'is a replica';
    const isWaiting = mayHaveAbandonedWrite && (await yieldsRows(client, abandonedWriteSql));
    return isWaiting ? 'has not finished an earlier write that timed out' : undefined;
  };
  const closeCandidates = (): void => {
    finishedSearches += 1;
    for (const session of candidates.values()) session.end();
    candidates.clear();
  };
  const findPrimary = async (timeoutMs: number): Promise<Session> => {
    const search = finishedSearches;
    const primary = await firstSuccess(
      nodes.map(async (endpoint) => {
        const existing = candidates.get(endpoint.node);
        const session = existing && !existing.lost() ? existing : await open(endpoint, timeoutMs);
        if (search !== finishedSearches) {
          session.end();
          throw new Error(`${endpoint.node} accepted the connection after the search had finished`);
        }
        candidates.set(endpoint.node, session);
        const reason = await whyUnwritable(session).catch((error: unknown) => {
          session.end();
          throw error;
        });
        if (reason !== undefined) throw new Error(`${endpoint.node} ${reason}`);
        return { node: endpoint.node, session };
      }),
    );
    candidates.delete(primary.node);
    return primary.session;
  };
  return {
    async write(key, timeoutMs): Promise<WriteOutcome> {
      if (!writeSession || writeSession.lost()) {
        writeSession?.end();
        writeSession = undefined;
        try {
          writeSession = await findPrimary(timeoutMs);
          mayHaveAbandonedWrite = false;
          closeCandidates();
        } catch (error) {
          return { kind: 'refused', reason: messageOf(error) };
        }
      }
      const session = writeSession;
      session.syncWaitCanceled = false;
      try {
        await session.client.query(insert, [key.runId, key.writer, key.seq]);
        if (wasSyncWaitCanceled(session))
          return { kind: 'unknown', reason: 'the wait for synchronous replication was canceled' };
        return { kind: 'acknowledged' };
      } catch (error) {
        const code = error instanceof DatabaseError ? error.code : undefined;
        if (code !== undefined && !unknownOutcomeStates.test(code)) {
          // This node no longer accepts writes, so make the next write search for the primary again.
          if (hasSqlState(error, 'read_only_sql_transaction')) session.end();
          return { kind: 'refused', reason: messageOf(error) };
        }
        mayHaveAbandonedWrite = isQueryTimeout(error);
        session.end();
        return { kind: 'unknown', reason: messageOf(error) };
      }
    },

    async read(timeoutMs) {
      if (!readSession || readSession.lost()) {
        readSession?.end();
        readSession = undefined;
        readSession = await openAny(nodes, timeoutMs);
      }
      try {
        await readSession.client.query(`SELECT count(*) FROM ${schema}.canary`);
      } catch (error) {
        readSession.end();
        throw error;
      }
      return undefined;
    },

    close() {
      writeSession?.end();
      readSession?.end();
      closeCandidates();
      return Promise.resolve();
    },
  };
}

/** Each transaction or subtransaction that writes takes one ID. https://www.postgresql.org/docs/18/transaction-id.html */
const countsSql = `SELECT pg_postmaster_start_time()::text AS server, (SELECT sum(xact_commit)::float8 FROM pg_stat_database) AS "all",
  pg_snapshot_xmax(pg_current_snapshot())::text::float8 AS writing`;

function createCounter(nodes: readonly ProbedNode[]): TransactionCounter {
  let session: Session | undefined;
  const openPrimary = async (endpoint: ProbedNode, timeoutMs: number): Promise<Session> => {
    const opened = await open(endpoint, timeoutMs);
    let isPrimary = false;
    try {
      isPrimary = await isPrimaryServer(opened.client);
    } finally {
      if (!isPrimary) opened.end();
    }
    if (isPrimary) return opened;
    throw new Error(`${endpoint.node} is a replica`);
  };
  return {
    async read(timeoutMs) {
      if (!session || session.lost()) {
        session?.end();
        session = await openAny(nodes, timeoutMs, openPrimary);
      }
      try {
        return await queryRow<TransactionCounts>(session.client, countsSql);
      } catch (error) {
        session.end();
        throw error;
      }
    },
    close: () => session?.end(),
  };
}

/** The notice handler sets this flag during a query. A function hides it from TypeScript's narrowing. */
const wasSyncWaitCanceled = (session: Session): boolean => session.syncWaitCanceled;

interface Session {
  readonly client: Client;
  /** Whether the session has been closed or has failed. */
  lost(): boolean;
  syncWaitCanceled: boolean;
  end(): void;
}

async function openAny(nodes: readonly ProbedNode[], timeoutMs: number, openOne = open): Promise<Session> {
  const attempts = nodes.map((endpoint) => openOne(endpoint, timeoutMs));
  const chosen = await firstSuccess(attempts);
  for (const attempt of attempts) {
    attempt.then((other) => other !== chosen && other.end()).catch(() => undefined);
  }
  return chosen;
}

async function open(endpoint: ProbedNode, timeoutMs: number): Promise<Session> {
  const { client, lost, end } = await connect({
    ...(await endpoint.config()),
    ...(endpoint.usesScratchDatabase === true && { database: scratchDatabase }),
    connectionTimeoutMillis: Math.min(timeoutMs, endpoint.connectTimeout),
    query_timeout: timeoutMs,
    // Otherwise, each read that times out while waiting for a lock leaves a backend behind.
    statement_timeout: timeoutMs,
  });
  // If the scratch tables have their own database, reconnect to it. The session is also closed if the check
  // fails.
  if (endpoint.usesScratchDatabase === undefined) {
    try {
      endpoint.usesScratchDatabase = await hasScratchDatabase(client);
    } finally {
      if (endpoint.usesScratchDatabase !== false) await end();
    }
    if (endpoint.usesScratchDatabase) return open(endpoint, timeoutMs);
  }
  let ended = false;
  const session: Session = {
    client,
    lost: () => ended || lost() !== undefined,
    syncWaitCanceled: false,
    end: () => {
      ended = true;
      end().catch(() => undefined);
    },
  };
  client.on('notice', (notice) => {
    if (isCanceledSyncWait(notice)) session.syncWaitCanceled = true;
  });
  return session;
}

async function firstSuccess<T>(attempts: readonly Promise<T>[]): Promise<T> {
  try {
    return await Promise.any(attempts);
  } catch (error) {
    const reasons =
      error instanceof AggregateError ? error.errors.map(messageOf).join('; ') : messageOf(error);
    throw new Error(reasons, { cause: error });
  }
}
