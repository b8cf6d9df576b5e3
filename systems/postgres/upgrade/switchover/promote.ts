import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, Fence, FencedSwitchover, Limits } from '../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { senders } from '../../server/objects.js';
import { parseLsn, timelineOf } from '../../server/primary.js';
import { finds, scalar } from '../../server/query.js';
import { repoint } from '../replica.js';
import type { Candidate, SwitchoverDependencies } from './control-file.js';
import { describeControl, othersOf, readControl, requireIdentity } from './control-file.js';
import { readSignal, writeGuard } from './guard.js';
import { requireNoPrimary } from './node-state.js';

/** How often a promotion is looked for, ms: clients wait for it. */
const promotionPollMs = 3;
/** How often a promotion is asked for again, ms. */
const askAgainMs = 10;
/** How often a server that has taken up the request is woken, ms. Each time adds a line to its log. */
const wakeAgainMs = 50;
/** How long the other replicas are waited for, ms. */
const followWithinMs = 200;

/** Promote a candidate that has applied exactly the fence's position, and re-point the other replicas. */
export const promote =
  (deps: SwitchoverDependencies): FencedSwitchover['promote'] =>
  async (cluster, candidate, held, options, ctx) => {
    const { sessions, lead } = deps;
    const others = othersOf(cluster, held.node).filter((id) => id !== candidate);
    const followers = lead ? [] : others.filter((id) => options.staying?.includes(id) !== true);
    /** A replica that cannot be re-pointed must not keep the cluster without a primary: the run follows up. */
    const repointOthers = (client: ClientBase, once?: Promise<void>): Promise<PromiseSettledResult<void>[]> =>
      Promise.allSettled(
        followers.map((id) => repoint(sessions, cluster, id, { id: candidate, client }, once)),
      );
    return sessions.on(cluster, candidate, async (client) => {
      const before = await readRecovery(client);
      let pointed: Promise<PromiseSettledResult<void>[]>;
      if (before?.replica === true) {
        const moved = 'rollgate did not promote a node. It rechecks the cluster and continues automatically.';
        await Promise.all([
          // The guard names the candidate: whoever goes on after a crash must know whom we may have asked.
          nameHeir(deps, cluster, candidate, held, ctx),
          verifyFence(deps, cluster, { id: candidate, identity: before.identity }, held, ctx),
          requireNoPrimary(deps, cluster, others, moved, ctx),
        ]);
        requirePosition(candidate, before.replayed, held, options.begun);
        const promoted =
          lead?.(cluster, { id: candidate, client }, held.node, options, ctx) ??
          askToLead(client, candidate, options, ctx);
        // The others follow after the promotion: one that sees a timeline which is taken back follows nobody else.
        pointed = repointOthers(client, promoted);
        await promoted;
      } else {
        requirePromotedThere(candidate, before?.replayed ?? null, held);
        pointed = repointOthers(client);
      }
      const timeline = (await timelineOf(client)) ?? 0;
      const isNext = timeline === held.epoch + 1 || (options.begun && timeline > held.epoch);
      if (!isNext) {
        throw new RollgateError(
          'PRIMARY_MOVED',
          `${candidate} is a primary on timeline ${timeline}, but the promotion should have created timeline ${held.epoch + 1}`,
          'A promotion took place outside this run. rollgate rechecks the cluster and continues automatically.',
        );
      }
      const at = new Date().toISOString();
      // Commits may need the replicas, for the old primary comes back later. One that hangs is seen when it answers.
      const late = sleep(followWithinMs, [], { signal: ctx.signal });
      const told = (await Promise.race([pointed, late])).filter((r) => r.status === 'fulfilled');
      if (told.length > 0) await untilFollowed(client, told.length, ctx);
      await removeRequest(deps, cluster, { id: candidate, client }, ctx);
      return { group: held.group, node: candidate, epoch: timeline, at };
    });
  };

/**
 * A server that has just lost its upstream sleeps for the rest of wal_retrieve_retry_interval, 5 s by default, before
 * it looks for more. A request to promote that comes at that moment is forgotten until then, or taken up and not acted
 * on. Another request wakes the server in the first case, a reload in the second. Seen with 17.5 and 17.10, when the
 * request came 20 ms after the stop of the primary: one in four was forgotten, one in thirty taken up.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-WAL-RETRIEVE-RETRY-INTERVAL
 * @throws PROMOTION_UNVERIFIED
 */
async function askToLead(
  client: ClientBase,
  candidate: string,
  { timeoutMs }: Limits,
  ctx: EffectContext,
): Promise<void> {
  let askedAt = -Infinity;
  let wokenAt = performance.now();
  const isPrimary = async (): Promise<boolean> => {
    const now = performance.now();
    const isFirst = askedAt === -Infinity;
    const asks = now - askedAt >= askAgainMs;
    const wakes = now - wokenAt >= wakeAgainMs;
    // A request that the server has taken up is not made again: its file would stay.
    const again = `CASE WHEN ${requestIsThere} THEN pg_promote(false) ${wakes ? 'ELSE pg_reload_conf()' : ''} END`;
    // No wait in pg_promote: it polls slowly. A server that has ended its recovery would refuse the call.
    const ask = `, CASE WHEN pg_is_in_recovery() THEN ${isFirst ? 'pg_promote(false)' : again} END`;
    const { rows } = await client.query<{ replica: boolean }>(
      `SELECT pg_is_in_recovery() AS replica${asks ? ask : ''}`,
    );
    if (asks) askedAt = performance.now();
    if (asks && wakes) wokenAt = askedAt;
    return rows[0]?.replica === false;
  };
  if (await waitUntil(isPrimary, { timeoutMs, pollMs: promotionPollMs }, ctx)) return;
  throw new RollgateError(
    'PROMOTION_UNVERIFIED',
    `${candidate} is still in recovery after ${timeoutMs} ms`,
    `Check the server log of ${candidate}. rollgate rechecks the cluster and continues automatically.`,
  );
}

/** `pg_promote` asks by an empty file in the data directory, which the server removes when it begins to end its recovery. */
const request = 'promote';
const requestIsThere = `(pg_stat_file('${request}', true)).size IS NOT NULL`;

/** One that came later than that is left until the next start. */
async function removeRequest(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  { id, client }: Candidate,
  ctx: EffectContext,
): Promise<void> {
  if (!(await finds(client, `SELECT WHERE ${requestIsThere}`))) return;
  const spec = nodeSpec(cluster, id);
  await deps.host(spec).files.remove(request, ctx);
}

const untilFollowed = (client: ClientBase, replicas: number, ctx: EffectContext): Promise<boolean> =>
  waitUntil(
    async () => {
      const streaming = `SELECT count(*)::int FROM ${senders} WHERE state = 'streaming'`;
      return ((await scalar<number>(client, streaming)) ?? 0) >= replicas;
    },
    { timeoutMs: followWithinMs, pollMs: promotionPollMs },
    ctx,
  );

async function nameHeir(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  candidate: string,
  { node, at }: Fence,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  const host = deps.host(spec);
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

async function readRecovery(
  client: ClientBase,
): Promise<{ replica: boolean; replayed: string | null; identity: string } | undefined> {
  const { rows } = await client.query<{ replica: boolean; replayed: string | null; identity: string }>(
    `SELECT pg_is_in_recovery() AS replica, pg_last_wal_replay_lsn()::text AS replayed,
            (SELECT system_identifier::text FROM pg_control_system()) AS identity`,
  );
  return rows[0];
}

/** The fence is still true: the log ends where it ended, and the candidate is of the same cluster. */
async function verifyFence(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  candidate: { readonly id: string; readonly identity: string },
  held: Fence,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, held.node);
  const host = deps.host(spec);
  // A process that is there still only ships and archives the log, as long as its data says that it is shut down.
  const control = await readControl(host, ctx);
  if (!control.cleanPrimary || control.end.offset !== held.position.offset) {
    throw new RollgateError(
      'FENCE_VOID',
      `${held.node} is no longer fenced at LSN ${held.position.text} (pg_control: ${describeControl(control)})`,
      `rollgate did not promote a node. Find out what started ${held.node}, then retry.`,
    );
  }
  const expected = { identity: control.systemIdentifier, source: `the old primary ${held.node}` };
  requireIdentity(cluster, candidate, expected);
}

/** A candidate may be ahead by the record with which its new timeline begins: that is nobody's write. */
function requirePosition(candidate: string, replayed: string | null, held: Fence, begun: boolean): void {
  const ahead = replayed === null ? Number.NaN : parseLsn(replayed).offset - held.position.offset;
  if (ahead === 0 || (begun && ahead > 0)) return;
  throw new RollgateError(
    'CANDIDATE_BEHIND',
    `${candidate} replayed ${replayed === null ? 'no WAL' : `WAL up to LSN ${replayed}`}, but the old primary stopped at LSN ${held.position.text}`,
    'rollgate did not promote a node. It rechecks the cluster and continues automatically.',
  );
}

/**
 * A candidate that is a primary already was promoted at the fence, by us or by hand, or it has left writes behind.
 * A server that was restarted since no longer says what it had replayed; its timeline is then all there is.
 */
function requirePromotedThere(candidate: string, replayed: string | null, held: Fence): void {
  if (replayed === null || parseLsn(replayed).offset === held.position.offset) return;
  throw new RollgateError(
    'PRIMARY_MOVED',
    `${candidate} was promoted outside this run at LSN ${replayed}, but the old primary stopped at LSN ${held.position.text}`,
    `Nothing was changed. If ${candidate} was promoted before it caught up, the remaining commits up to LSN ${held.position.text} may exist only on ${held.node}.`,
  );
}
