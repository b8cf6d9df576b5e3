import { type Client, type ClientConfig, DatabaseError } from 'pg';
import type { ClusterSpec, ProbeClient, ProbeFacet, ProbeKey, WriteOutcome } from '../../../core/index.js';
import { messageOf } from '../../../core/index.js';
import { fenceBypass } from './objects.js';
import { primaryOf, takesWrites } from './primary.js';
import { hasSqlState } from './query.js';
import { hasScratchDatabase, locateScratch, scratchDatabase } from './scratch-database.js';
import { probeConfig } from './scratch.js';
import { connect, type Sessions, settingsOf } from './sessions.js';

/**
 * Errors after which a write may be there all the same: the server was ending (class 57), the connection broke
 * (class 08), or the server says itself that it does not know (40003):
 * https://www.postgresql.org/docs/17/errcodes-appendix.html
 */
const outcomeOpen = /^(57|08|40003)/;

export function createProbe(sessions: Sessions): ProbeFacet {
  return {
    connect: (cluster, { name, also }) =>
      createProbeClient(probedNodes(sessions, cluster, also, `rollgate ${name}`)),

    async *readBack(cluster, runId): AsyncIterable<ProbeKey> {
      const schema = settingsOf(cluster).scratchSchema;
      const primary = await primaryOf(sessions, cluster);
      const place = await locateScratch(cluster, primary);
      const page = 20_000;
      let last = { writer: -1, seq: '-1' };
      for (;;) {
        const after = last;
        const { rows } = await sessions.on(
          place,
          primary.node,
          (client) =>
            client.query<{ writer: number; seq: string }>(
              `SELECT l.writer, l.seq::text AS seq FROM ${schema}.ledger l
                WHERE l.run_id = $1 AND (l.writer, l.seq) > ($2::int, $3::bigint) ORDER BY l.writer, l.seq LIMIT ${page}`,
              [runId, after.writer, after.seq],
            ),
          { statementTimeoutMs: 60_000 },
        );
        for (const row of rows) yield { runId, writer: row.writer, seq: Number(row.seq) };
        const final = rows.at(-1);
        if (!final || rows.length < page) return;
        last = final;
      }
    },
  };
}

/** How a client gets to one node. */
interface ProbedNode {
  readonly node: string;
  readonly schema: string;
  readonly connectTimeout: number;
  config(): Promise<ClientConfig>;
  /** Whether the scratch tables are in their own database. The first session on the node finds out. */
  usesScratchDatabase?: boolean;
}

/** The probe stands for an application, so a fenced database must reject it even if it uses rollgate's role. */
const subjectToFence = (config: ClientConfig): ClientConfig => ({
  ...config,
  options: config.options?.replace(fenceBypass, '-c default_transaction_read_only=off'),
});

/** The probe has rollgate's own role; where the writes may move, it has an ordinary one of both clusters. */
const probedNodes = (
  sessions: Sessions,
  cluster: ClusterSpec,
  also: ClusterSpec | undefined,
  name: string,
): ProbedNode[] =>
  [cluster, ...(also ? [also] : [])].flatMap((of) =>
    of.nodes.map((node) => ({
      node: `${of.name}/${node.id}`,
      schema: settingsOf(cluster).scratchSchema,
      connectTimeout: settingsOf(of).connectTimeout,
      config: async () =>
        subjectToFence(
          await (also ? probeConfig(sessions, cluster, of, node, name) : sessions.config(of, node, name)),
        ),
    })),
  );

/**
 * A client that finds the primary by itself, as an application with several hosts in its connection string does.
 * While there is no primary it keeps its sessions and asks again: to authenticate dozens of times a second would
 * slow the switchover that it measures.
 */
function createProbeClient(nodes: readonly ProbedNode[]): ProbeClient {
  const schema = nodes[0]?.schema ?? '';
  const insert = `INSERT INTO ${schema}.ledger (run_id, writer, seq) VALUES ($1, $2, $3)`;
  let writing: Session | undefined;
  let reading: Session | undefined;
  const waiting = new Map<string, Session>();
  const forget = (): void => {
    for (const session of waiting.values()) session.end();
    waiting.clear();
  };
  const findPrimary = async (timeoutMs: number): Promise<Session> => {
    const found = await firstOf(
      nodes.map(async (one) => {
        const kept = waiting.get(one.node);
        const session = kept && !kept.lost() ? kept : await open(one, timeoutMs);
        waiting.set(one.node, session);
        try {
          if (await takesWrites(session.client)) return { node: one.node, session };
        } catch (error) {
          session.end();
          throw error;
        }
        throw new Error(`${one.node} is a replica`);
      }),
    );
    waiting.delete(found.node);
    return found.session;
  };
  return {
    async write(key, timeoutMs): Promise<WriteOutcome> {
      if (!writing || writing.lost()) {
        writing?.end();
        writing = undefined;
        try {
          writing = await findPrimary(timeoutMs);
          forget();
        } catch (error) {
          return { kind: 'refused', reason: messageOf(error) };
        }
      }
      const session = writing;
      session.warned = false;
      try {
        await session.client.query(insert, [key.runId, key.writer, key.seq]);
        // "canceling the wait for synchronous replication": committed here, but perhaps nowhere else.
        if (wasWarned(session))
          return { kind: 'unknown', reason: 'the wait for synchronous replication was canceled' };
        return { kind: 'acknowledged' };
      } catch (error) {
        const code = error instanceof DatabaseError ? error.code : undefined;
        if (code !== undefined && !outcomeOpen.test(code)) {
          if (hasSqlState(error, 'read_only_sql_transaction')) session.end();
          return { kind: 'refused', reason: messageOf(error) };
        }
        session.end();
        return { kind: 'unknown', reason: messageOf(error) };
      }
    },

    async read(timeoutMs) {
      if (!reading || reading.lost()) {
        reading?.end();
        reading = undefined;
        reading = await anyNode(nodes, timeoutMs);
      }
      try {
        await reading.client.query(`SELECT count(*) FROM ${schema}.canary`);
      } catch (error) {
        reading.end();
        throw error;
      }
      return undefined;
    },

    close() {
      writing?.end();
      reading?.end();
      forget();
      return Promise.resolve();
    },
  };
}

const wasWarned = (session: Session): boolean => session.warned;

interface Session {
  readonly client: Client;
  /** Whether the session has ended, by us or by itself. */
  lost(): boolean;
  warned: boolean;
  end(): void;
}

/** A session on the first node that accepts one; the others are closed again. */
async function anyNode(nodes: readonly ProbedNode[], timeoutMs: number): Promise<Session> {
  const attempts = nodes.map((one) => open(one, timeoutMs));
  const chosen = await firstOf(attempts);
  for (const attempt of attempts) {
    attempt.then((other) => other !== chosen && other.end()).catch(() => undefined);
  }
  return chosen;
}

async function open(one: ProbedNode, timeoutMs: number): Promise<Session> {
  const { client, lost, end } = await connect({
    ...(await one.config()),
    ...(one.usesScratchDatabase === true && { database: scratchDatabase }),
    connectionTimeoutMillis: Math.min(timeoutMs, one.connectTimeout),
    query_timeout: timeoutMs,
  });
  if (one.usesScratchDatabase === undefined) {
    try {
      one.usesScratchDatabase = await hasScratchDatabase(client);
    } finally {
      if (one.usesScratchDatabase !== false) await end();
    }
    if (one.usesScratchDatabase) return open(one, timeoutMs);
  }
  let ended = false;
  const session: Session = {
    client,
    lost: () => ended || lost() !== undefined,
    warned: false,
    end: () => {
      ended = true;
      end().catch(() => undefined);
    },
  };
  client.on('notice', () => {
    session.warned = true;
  });
  return session;
}

/** The first that succeeds; if none does, an error with every reason. */
async function firstOf<T>(attempts: readonly Promise<T>[]): Promise<T> {
  try {
    return await Promise.any(attempts);
  } catch (error) {
    const reasons =
      error instanceof AggregateError ? error.errors.map(messageOf).join('; ') : messageOf(error);
    throw new Error(reasons, { cause: error });
  }
}
