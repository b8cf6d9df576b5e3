import {
  type ClusterSpec,
  type ClusterView,
  type EffectContext,
  type GroupView,
  known,
  messageOf,
  type NodeView,
  type Observed,
  type Obstacle,
  otherServerAt,
  type Position,
  type SecretResolver,
  unknown,
} from '../../../../core/index.js';
import type { SystemDependencies } from '../../../../core/ports/data-system.js';
import { parseLsn } from '../server/primary.js';
import { findHostMismatch } from '../server/same-server.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import { markNonPromotable } from './non-promotable.js';
import { type IcuUse, collationObstacles } from './collations.js';
import {
  type NodeReport,
  type NodeFacts,
  readFacts,
  readProgress,
  replicationOf,
  standbyRuleOf,
} from './facts.js';
import { missingWalObstacles } from './missing-wal.js';
import { clusterObstacles } from './obstacles.js';
import { slotObstacles } from './slots.js';
import { stopSafety } from './stop-safety.js';
import { upstreamOf } from './upstream.js';

interface ObserveDependencies extends Pick<SystemDependencies, 'secrets' | 'host'> {
  readonly sessions: Sessions;
  readonly usesIcu: IcuUse;
}

/** An unreachable node yields `unknown` values instead of an exception. */
export async function observe(
  { sessions, secrets, host, usesIcu }: ObserveDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<ClusterView> {
  const reports = markNonPromotable(cluster, await queryNodes(sessions, secrets, cluster));
  const mismatches = await Promise.all(reports.map((r) => checkHostMatch(host, r, ctx)));
  const missingWal = await missingWalObstacles(sessions, cluster, reports);
  const groups = [...new Set(cluster.nodes.map((n) => n.group))];
  const usesServiceConfig = (id: string | undefined): boolean =>
    cluster.nodes.some((n) => n.id === id && host(n).lifecycle.usesServiceConfig === true);
  return {
    cluster: cluster.name,
    system: cluster.system,
    observedAt: new Date().toISOString(),
    positionUnit: 'bytes',
    needsRetention: true,
    groups: groups.map((id) => groupView(cluster, id, reports)),
    obstacles: [
      ...mismatches.flat(),
      ...missingWal,
      // Missing WAL already explains an absent replication connection, and a service passes its own command-
      // line settings at every start.
      ...clusterObstacles(reports)
        .filter((o) => !(o.code === 'PG_APPLICATION_NAME' && missingWal.some((g) => g.node === o.node)))
        .filter((o) => !(o.code === 'PG_COMMAND_LINE' && usesServiceConfig(o.node))),
      ...slotObstacles(reports, isManaged(cluster)),
      ...(await collationObstacles(usesIcu, cluster, reports)),
    ],
  };
}

async function checkHostMatch(
  host: SystemDependencies['host'],
  { spec, facts }: NodeReport,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const mismatch = facts?.start && (await findHostMismatch(host(spec), facts.start.pidFile, ctx));
  return mismatch ? [{ ...otherServerAt(spec.id, mismatch.message), ...mismatch }] : [];
}

/**
 * Reads every node's facts, and then each replica's replay LSN again. With this order, a lag of 0 proves that
 * the replica has replayed everything that the primary had when it was queried.
 */
async function queryNodes(
  sessions: Sessions,
  secrets: SecretResolver,
  cluster: ClusterSpec,
): Promise<NodeReport[]> {
  // This barrier opens when every node has returned its facts or failed.
  const firstRound: Promise<NodeFacts | undefined>[] = [];
  return Promise.all(
    cluster.nodes.map(async (spec): Promise<NodeReport> => {
      const read = Promise.withResolvers<NodeFacts | undefined>();
      firstRound.push(read.promise);
      try {
        return await sessions.withClient(
          cluster,
          spec.id,
          async (client) => {
            const facts = await readFacts(client);
            read.resolve(facts);
            const all = await Promise.all(firstRound);
            if (!facts.inRecovery) {
              // A replica that has just connected can be missing from the first result.
              const missesReplica = cluster.nodes.some(
                ({ id }, index) => all[index]?.receiverStatus === 'streaming' && !replicationOf(facts, id),
              );
              const { replication } = missesReplica ? await readFacts(client) : facts;
              return { spec, facts: { ...facts, replication } };
            }
            const awaitsReply = all.some((other) => other && replicationOf(other, spec.id)?.awaitsReply);
            return { spec, facts, ...(await readProgress(client, awaitsReply)) };
          },
          // A new connection proves that the node accepts sessions. `anyServer` skips the identity check, so
          // that a wrong server is reported instead of rejected.
          { statementTimeoutMs: 3000, fresh: true, anyServer: true },
        );
      } catch (error) {
        return { spec, failure: secrets.redact(messageOf(error)) };
      } finally {
        read.resolve(undefined);
      }
    }),
  );
}

function groupView(cluster: ClusterSpec, id: string, allReports: readonly NodeReport[]): GroupView {
  const reports = allReports.filter((r) => r.spec.group === id);
  const primaries = reports.filter((r) => r.facts?.inRecovery === false);
  const [primary] = primaries.length === 1 ? primaries : [];
  return {
    id,
    primaries: primaries.map((r) => r.spec.id),
    epoch: primary ? timelineOf(primary) : unknown(primaryProblem(primaries)),
    durability: primary ? durabilityOf(primary) : unknown(primaryProblem(primaries)),
    nodes: reports.map((r) => nodeView(cluster, r, reports, primary)),
  };
}

const primaryProblem = (primaries: readonly NodeReport[]): string =>
  primaries.length === 0
    ? 'no primary is reachable'
    : `more than one node is a primary: ${primaries.map((p) => p.spec.id).join(' and ')}`;

function nodeView(
  cluster: ClusterSpec,
  report: NodeReport,
  reports: readonly NodeReport[],
  primary: NodeReport | undefined,
): NodeView {
  const { spec, facts } = report;
  const unavailable = unknown(report.failure ?? 'no response');
  const derive = <T>(read: (f: NodeFacts) => Observed<T>): Observed<T> => (facts ? read(facts) : unavailable);
  return {
    id: spec.id,
    group: spec.group,
    address: spec.address,
    reachable: facts ? known(true) : unavailable,
    role: derive((f) => known(f.inRecovery ? 'replica' : 'primary')),
    version: derive((f) => known(f.version)),
    // A server that ran the query accepts sessions. A primary that defaults to read-only transactions can
    // still accept writes.
    serving: derive(() => known(true)),
    position: derive((f) => positionOf(report, f)),
    lag: derive((f) => lagOf(report, f, primary)),
    inSync: derive((f) => inSync(report, f, primary)),
    upstream: derive((f) => upstreamOf(cluster, spec, f, reports)),
    epoch: derive((f) => (f.timeline === null ? unknown('the timeline is unknown') : known(f.timeline))),
    identity: derive((f) => known(f.identity)),
    inFlight: derive((f) => known({ count: f.inFlight, oldestMs: Math.round(f.oldestMs) })),
    startedAt: derive((f) => known(f.startedAt.toISOString())),
    stop: stopSafety(report, reports, primary),
    ...(report.aside && { aside: report.aside }),
  };
}

function positionOf(report: NodeReport, facts: NodeFacts): Observed<Position> {
  if (report.replayed) return known(report.replayed);
  return facts.position === null ? unknown('no WAL has been replayed yet') : known(parseLsn(facts.position));
}

function lagOf(report: NodeReport, facts: NodeFacts, primary: NodeReport | undefined): Observed<number> {
  if (!facts.inRecovery) return known(0);
  const primaryLsn = primary?.facts?.position;
  if (primaryLsn === undefined || primaryLsn === null)
    return unknown('the cluster does not have exactly one reachable primary');
  if (!report.replayed) return unknown('no WAL has been replayed yet');
  return known(Math.max(0, parseLsn(primaryLsn).offset - report.replayed.offset));
}

function inSync(report: NodeReport, facts: NodeFacts, primary: NodeReport | undefined): Observed<boolean> {
  if (!facts.inRecovery) return known(true);
  if (!primary?.facts) return unknown('the cluster does not have exactly one reachable primary');
  const row = replicationOf(primary.facts, report.spec.id);
  if (!row) return known(false);
  if (row.state === 'hidden')
    return unknown("rollgate's role lacks the privileges to read pg_stat_replication");
  const rule = standbyRuleOf(primary.facts);
  if (rule.kind === 'unknown') return rule;
  const isListed = rule.value?.names.some(
    (n) => n === '*' || n.toLowerCase() === report.spec.id.toLowerCase(),
  );
  // A replica listed in `synchronous_standby_names` is in sync only once the primary no longer treats it as
  // asynchronous.
  return known(row.state === 'streaming' && (isListed !== true || row.syncState !== 'async'));
}

const timelineOf = (report: NodeReport): Observed<number> => {
  const timeline = report.facts?.timeline;
  return timeline === undefined || timeline === null ? unknown('the timeline is unknown') : known(timeline);
};

function durabilityOf(primary: NodeReport): Observed<'quorum' | 'asynchronous'> {
  if (!primary.facts) return unknown('no response');
  const rule = standbyRuleOf(primary.facts);
  if (rule.kind === 'unknown') return rule;
  const waits = !['off', 'local'].includes(primary.facts.synchronousCommit);
  return known(rule.value && rule.value.count > 0 && waits ? 'quorum' : 'asynchronous');
}
