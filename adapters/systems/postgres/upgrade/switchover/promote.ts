import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientBase } from 'pg';
import type {
  ClusterSpec,
  EffectContext,
  Fence,
  FencedSwitchover,
  Limits,
} from '../../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { senders } from '../../server/objects.js';
import { parseLsn, timelineSql } from '../../server/primary.js';
import { queryRow, scalar } from '../../server/query.js';
import { repoint } from '../replica.js';
import type { SwitchoverDependencies } from './control-file.js';
import { describeControl, othersOf, readControl, requireIdentity } from './control-file.js';
import { deferRepointing, neededForCommits } from './followers.js';
import { readSignal, writeGuard } from './guard.js';
import { requireNoPrimary } from './node-state.js';

/** The candidate is polled frequently because writes are blocked. */
const promotionPollMs = 3;
const requestEveryMs = 10;
/**
 * The interval between reloads that wake a server which has accepted the request. Each adds a line to the
 * server log.
 */
const reloadEveryMs = 50;
/** How long to wait for the other replicas to stream from the new primary. */
const followWithinMs = 200;

/**
 * Promotes the candidate and repoints the replicas that its commits need. The step first verifies that the fence is
 * intact, that no other node is a primary, and that the candidate has replayed exactly to the fence's LSN. A
 * retry accepts a candidate that was already promoted at that LSN.
 *
 * `options.begun` means that an interrupted promotion may already have created a timeline:
 *
 *   candidate   required replay LSN                         action
 *   replica     `fence.position`, or later if `begun`       promote, then repoint the other replicas
 *   primary     `fence.position`, or NULL after a restart   only repoint the other replicas
 */
export const promote =
  (deps: SwitchoverDependencies): FencedSwitchover['promote'] =>
  async (cluster, candidate, fence, options, ctx) => {
    const { sessions, lead } = deps;
    const others = othersOf(cluster, fence.node).filter((id) => id !== candidate);
    // A cluster manager repoints the replicas itself.
    const followers = lead ? [] : others.filter((id) => options.staying?.includes(id) !== true);
    return sessions.withClient(cluster, candidate, async (client) => {
      const before = await readRecovery(client);
      const urgent = neededForCommits(followers, before?.synchronous ?? '');
      const deferred = followers.filter((id) => !urgent.includes(id));
      /**
       * Ignores failures, which must not leave the cluster without a primary. A later `rejoin` step repairs
       * those replicas.
       */
      const repointOthers = (
        upstream: Parameters<typeof repoint>[3],
        ready?: Promise<void>,
      ): Promise<PromiseSettledResult<void>[]> =>
        Promise.allSettled(urgent.map((id) => repoint(sessions, cluster, id, upstream, ready)));
      // Without the identity, each replica would query it on this session, which would delay the promotion.
      const upstream = { id: candidate, client, identity: before?.identity };
      let repointing: Promise<PromiseSettledResult<void>[]>;
      if (before?.replica === true) {
        const remedy =
          'rollgate did not promote a node. It rechecks the cluster and continues automatically.';
        await Promise.all([
          // Record the candidate in the old primary's guard, so that a retry knows which node may have been
          // promoted.
          recordCandidate(deps, cluster, candidate, fence, ctx),
          verifyFence(deps, cluster, { id: candidate, identity: before.identity }, fence, ctx),
          requireNoPrimary(deps, cluster, others, remedy, ctx),
        ]);
        requirePosition(candidate, before.replayed, fence, options.begun);
        const promoted =
          lead?.(cluster, { id: candidate, client }, fence, options, ctx) ??
          promoteServer(client, candidate, options, ctx);
        // Repoint only after the promotion. A replica that has seen an abandoned timeline cannot stream from
        // any other node.
        repointing = repointOthers(upstream, promoted);
        await promoted;
      } else {
        requirePromotedAtFence(candidate, before?.replayed ?? null, fence);
        repointing = repointOthers(upstream);
      }
      const { timeline, hasSignalFile } = await queryRow<{ timeline: number; hasSignalFile: boolean }>(
        client,
        `SELECT ${timelineSql} AS timeline, ${signalFileExists} AS "hasSignalFile"`,
      );
      // An interrupted promotion may already have used the next timeline.
      const isNext = timeline === fence.epoch + 1 || (options.begun && timeline > fence.epoch);
      if (!isNext) {
        throw new RollgateError(
          'PRIMARY_MOVED',
          `${candidate} is a primary on timeline ${timeline}, but the promotion should have created timeline ${fence.epoch + 1}`,
          'A promotion took place outside this run. rollgate rechecks the cluster and continues automatically.',
        );
      }
      const at = new Date().toISOString();
      // Commits may need these replicas, because the old primary rejoins later. A hung replica is repaired
      // once it responds.
      const timeout = sleep(followWithinMs, [], { signal: ctx.signal });
      const repointed = (await Promise.race([repointing, timeout])).filter((r) => r.status === 'fulfilled');
      if (repointed.length > 0) await awaitReplicas(client, repointed.length, ctx);
      deferRepointing(ctx, candidate, deferred);
      // A request that arrived too late leaves its signal file, which would otherwise remain until the next start.
      if (hasSignalFile) await deps.host(nodeSpec(cluster, candidate)).files.remove(signalFile, ctx);
      return { group: fence.group, node: candidate, epoch: timeline, at };
    });
  };

/**
 * Calls `pg_promote`, unless the caller has done so (`isRequested`), and waits until recovery has ended.
 *
 * A standby that has just lost its upstream sleeps for the rest of `wal_retrieve_retry_interval` (5 s by
 * default). During that time it can miss the request, or accept it without acting. Another request wakes it
 * in the first case, and a reload in the second. With 17.5 and 17.10 and a request 20 ms after the primary
 * stopped, these cases occurred in one of four and one of thirty promotions.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-WAL-RETRIEVE-RETRY-INTERVAL
 * @throws `PROMOTION_UNVERIFIED`.
 */
export async function promoteServer(
  client: ClientBase,
  candidate: string,
  { timeoutMs, isRequested }: Limits & { readonly isRequested?: boolean },
  ctx: EffectContext,
): Promise<void> {
  let requestedAt = isRequested ? performance.now() : -Infinity;
  let reloadedAt = performance.now();
  const isPrimary = async (): Promise<boolean> => {
    const now = performance.now();
    const isFirst = requestedAt === -Infinity;
    const shouldRequest = now - requestedAt >= requestEveryMs;
    const shouldReload = now - reloadedAt >= reloadEveryMs;
    // Do not repeat a request that the server has accepted, because the new signal file would be left behind.
    const retrySql = `CASE WHEN ${signalFileExists} THEN pg_promote(false) ${shouldReload ? 'ELSE pg_reload_conf()' : ''} END`;
    // The wait option of `pg_promote` polls too slowly. The function also fails once recovery has ended.
    const requestSql = `, CASE WHEN pg_is_in_recovery() THEN ${isFirst ? 'pg_promote(false)' : retrySql} END`;
    const { rows } = await client.query<{ replica: boolean }>(
      `SELECT pg_is_in_recovery() AS replica${shouldRequest ? requestSql : ''}`,
    );
    if (shouldRequest) requestedAt = performance.now();
    if (shouldRequest && shouldReload) reloadedAt = requestedAt;
    return rows[0]?.replica === false;
  };
  if (await waitUntil(isPrimary, { timeoutMs, pollMs: promotionPollMs }, ctx)) return;
  throw new RollgateError(
    'PROMOTION_UNVERIFIED',
    `${candidate} is still in recovery after ${timeoutMs} ms`,
    `Check the server log of ${candidate}. rollgate rechecks the cluster and continues automatically.`,
  );
}

/**
 * `pg_promote` creates this file in the data directory, and the server removes it when it accepts the
 * request.
 */
const signalFile = 'promote';
const signalFileExists = `(pg_stat_file('${signalFile}', true)).size IS NOT NULL`;

const awaitReplicas = (client: ClientBase, replicas: number, ctx: EffectContext): Promise<boolean> =>
  waitUntil(
    async () => {
      const streaming = `SELECT count(*)::int FROM ${senders} WHERE state = 'streaming'`;
      return ((await scalar<number>(client, streaming)) ?? 0) >= replicas;
    },
    { timeoutMs: followWithinMs, pollMs: promotionPollMs },
    ctx,
  );

async function recordCandidate(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  candidate: string,
  { node, at }: Fence,
  ctx: EffectContext,
): Promise<void> {
  const host = deps.host(nodeSpec(cluster, node));
  const { guard } = await readSignal(host, ctx);
  if (!guard) {
    throw new RollgateError(
      'FENCE_VOID',
      `the standby.signal file that fences ${node} was removed or replaced, so starting ${node} could create a second primary`,
      'rollgate did not promote a node. Find out what changed standby.signal. The run continues from the current cluster state.',
    );
  }
  if (guard.heir === candidate) return;
  await writeGuard(host, { runId: ctx.runId, was: 'primary', heir: candidate, at }, ctx);
}

interface Recovery {
  readonly replica: boolean;
  readonly replayed: string | null;
  readonly identity: string;
  readonly synchronous: string;
}

async function readRecovery(client: ClientBase): Promise<Recovery | undefined> {
  const { rows } = await client.query<Recovery>(
    `SELECT pg_is_in_recovery() AS replica, pg_last_wal_replay_lsn()::text AS replayed,
            current_setting('synchronous_standby_names') AS synchronous,
            (SELECT system_identifier::text FROM pg_control_system()) AS identity`,
  );
  return rows[0];
}

/**
 * Verifies that the old primary is still shut down at the fence's LSN, and that the candidate belongs to the
 * same cluster.
 */
async function verifyFence(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  candidate: { readonly id: string; readonly identity: string },
  fence: Fence,
  ctx: EffectContext,
): Promise<void> {
  const host = deps.host(nodeSpec(cluster, fence.node));
  // While `pg_control` shows a clean shutdown, a remaining process can only send and archive WAL.
  const control = await readControl(host, ctx);
  if (!control.cleanPrimary || control.end.offset !== fence.position.offset) {
    throw new RollgateError(
      'FENCE_VOID',
      `${fence.node} is no longer fenced at LSN ${fence.position.text} (pg_control: ${describeControl(control)})`,
      `rollgate did not promote a node. Find out what started ${fence.node}, then retry.`,
    );
  }
  const expected = { identity: control.systemIdentifier, source: `the old primary ${fence.node}` };
  requireIdentity(cluster, candidate, expected);
}

/**
 * Requires the candidate to be at the fence's LSN. After an interrupted promotion it may be ahead by the
 * record that starts the new timeline, which is not a client write.
 */
function requirePosition(
  candidate: string,
  replayed: string | null,
  fence: Fence,
  wasInterrupted: boolean,
): void {
  const ahead = replayed === null ? Number.NaN : parseLsn(replayed).offset - fence.position.offset;
  if (ahead === 0 || (wasInterrupted && ahead > 0)) return;
  throw new RollgateError(
    'CANDIDATE_BEHIND',
    `${candidate} replayed ${replayed === null ? 'no WAL' : `WAL up to LSN ${replayed}`}, but the old primary stopped at LSN ${fence.position.text}`,
    'rollgate did not promote a node. It rechecks the cluster and continues automatically.',
  );
}

/**
 * Verifies that a candidate that is already a primary was promoted at the fence's LSN, and so lost no writes.
 * A restarted server no longer reports its replay LSN, which leaves only the caller's timeline check.
 */
function requirePromotedAtFence(candidate: string, replayed: string | null, fence: Fence): void {
  if (replayed === null || parseLsn(replayed).offset === fence.position.offset) return;
  throw new RollgateError(
    'PRIMARY_MOVED',
    `${candidate} was promoted outside this run at LSN ${replayed}, but the old primary stopped at LSN ${fence.position.text}`,
    `Nothing was changed. If ${candidate} was promoted before it caught up, the remaining commits up to LSN ${fence.position.text} may exist only on ${fence.node}.`,
  );
}
