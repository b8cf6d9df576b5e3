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
} from '../../../core/index.js';
import type { SystemDependencies } from '../../../core/ports/data-system.js';
import { parseLsn } from '../server/primary.js';
import { scalar } from '../server/query.js';
import { findHostMismatch } from '../server/same-server.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import { markAsides } from './aside.js';
import { type IcuUse, unlikeCollations } from './collations.js';
import { type Answer, type NodeFacts, readFacts, replicationOf, ruleOf } from './facts.js';
import { logsGone } from './log-gone.js';
import { obstaclesOf } from './obstacles.js';
import { slotObstacles } from './slots.js';
import { stopSafety } from './stop-safety.js';
import { upstreamOf } from './upstream.js';

interface ObserveDependencies extends Pick<SystemDependencies, 'secrets' | 'host'> {
  readonly sessions: Sessions;
  readonly usesIcu: IcuUse;
}

/** One fresh look at every node, in parallel. A node that does not answer is unknown, never an exception. */
export async function observe(
  { sessions, secrets, host, usesIcu }: ObserveDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<ClusterView> {
  const answers = markAsides(cluster, await ask(sessions, secrets, cluster));
  const elsewhere = await Promise.all(answers.map((a) => elsewhereOf(host, a, ctx)));
  const gone = await logsGone(sessions, cluster, answers);
  const groups = [...new Set(cluster.nodes.map((n) => n.group))];
  const startsAsBefore = (id: string | undefined): boolean =>
    cluster.nodes.some((n) => n.id === id && host(n).lifecycle.usesServiceConfig === true);
  return {
    cluster: cluster.name,
    system: cluster.system,
    observedAt: new Date().toISOString(),
    positionUnit: 'bytes',
    groups: groups.map((id) =>
      groupView(
        cluster,
        id,
        answers.filter((a) => a.spec.group === id),
      ),
    ),
    obstacles: [
      ...elsewhere.flat(),
      ...gone,
      ...obstaclesOf(answers)
        .filter((o) => !(o.code === 'PG_APPLICATION_NAME' && gone.some((g) => g.node === o.node)))
        .filter((o) => !(o.code === 'PG_COMMAND_LINE' && startsAsBefore(o.node))),
      ...slotObstacles(answers, isManaged(cluster)),
      ...(await unlikeCollations(usesIcu, cluster, answers)),
    ],
  };
}

async function elsewhereOf(
  host: SystemDependencies['host'],
  { spec, facts }: Answer,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const mismatch = facts?.start && (await findHostMismatch(host(spec), facts.start.pidFile, ctx));
  return mismatch ? [{ ...otherServerAt(spec.id, mismatch.message), ...mismatch }] : [];
}

/**
 * The primary's position is read first, a replica's after it: then lag 0 means that the replica has applied all
 * that the primary had when it was asked.
 */
async function ask(sessions: Sessions, secrets: SecretResolver, cluster: ClusterSpec): Promise<Answer[]> {
  const firstRound: Promise<unknown>[] = [];
  return Promise.all(
    cluster.nodes.map(async (spec): Promise<Answer> => {
      let told: () => void = () => undefined;
      firstRound.push(
        new Promise<void>((resolve) => {
          told = resolve;
        }),
      );
      try {
        return await sessions.on(
          cluster,
          spec.id,
          async (client) => {
            const facts = await readFacts(client);
            told();
            await Promise.all(firstRound);
            if (!facts.inRecovery) return { spec, facts };
            const at = await scalar<string | null>(client, 'SELECT pg_last_wal_replay_lsn()::text AS at');
            return { spec, facts, replayed: at ? parseLsn(at) : undefined };
          },
          { statementTimeoutMs: 3000, fresh: true, anyServer: true },
        );
      } catch (error) {
        return { spec, failure: secrets.redact(messageOf(error)) };
      } finally {
        told();
      }
    }),
  );
}

function groupView(cluster: ClusterSpec, id: string, answers: readonly Answer[]): GroupView {
  const primaries = answers.filter((a) => a.facts?.inRecovery === false);
  const [primary] = primaries.length === 1 ? primaries : [];
  return {
    id,
    primaries: primaries.map((a) => a.spec.id),
    epoch: primary ? timelineOf(primary) : unknown(primaryProblem(primaries)),
    durability: primary ? durabilityOf(primary) : unknown(primaryProblem(primaries)),
    nodes: answers.map((a) => nodeView(cluster, a, answers, primary)),
  };
}

const primaryProblem = (primaries: readonly Answer[]): string =>
  primaries.length === 0
    ? 'no primary is reachable'
    : `more than one node is a primary: ${primaries.map((p) => p.spec.id).join(' and ')}`;

function nodeView(
  cluster: ClusterSpec,
  answer: Answer,
  answers: readonly Answer[],
  primary: Answer | undefined,
): NodeView {
  const { spec, facts } = answer;
  const silent = unknown(answer.failure ?? 'no response');
  const when = <T>(read: (f: NodeFacts) => Observed<T>): Observed<T> => (facts ? read(facts) : silent);
  return {
    id: spec.id,
    group: spec.group,
    address: spec.address,
    reachable: facts ? known(true) : silent,
    role: when((f) => known(f.inRecovery ? 'replica' : 'primary')),
    version: when((f) => known(f.version)),
    // A server that ran our statement accepts sessions; a primary that is read-only by setting still takes writes.
    serving: when(() => known(true)),
    position: when((f) => positionOf(answer, f)),
    lag: when((f) => lagOf(answer, f, primary)),
    inSync: when((f) => inSync(answer, f, primary)),
    upstream: when((f) => upstreamOf(cluster, spec, f, answers)),
    epoch: when((f) => (f.timeline === null ? unknown('the timeline is unknown') : known(f.timeline))),
    identity: when((f) => known(f.identity)),
    inFlight: when((f) => known({ count: f.inFlight, oldestMs: Math.round(f.oldestMs) })),
    startedAt: when((f) => known(f.startedAt.toISOString())),
    stop: stopSafety(answer, answers, primary),
    ...(answer.aside && { aside: answer.aside }),
  };
}

function positionOf(answer: Answer, facts: NodeFacts): Observed<Position> {
  if (answer.replayed) return known(answer.replayed);
  return facts.position === null ? unknown('no WAL has been replayed yet') : known(parseLsn(facts.position));
}

function lagOf(answer: Answer, facts: NodeFacts, primary: Answer | undefined): Observed<number> {
  if (!facts.inRecovery) return known(0);
  const ahead = primary?.facts?.position;
  if (ahead === undefined || ahead === null)
    return unknown('the cluster does not have exactly one reachable primary');
  if (!answer.replayed) return unknown('no WAL has been replayed yet');
  return known(Math.max(0, parseLsn(ahead).offset - answer.replayed.offset));
}

function inSync(answer: Answer, facts: NodeFacts, primary: Answer | undefined): Observed<boolean> {
  if (!facts.inRecovery) return known(true);
  if (!primary?.facts) return unknown('the cluster does not have exactly one reachable primary');
  const row = replicationOf(primary.facts, answer.spec.id);
  if (!row) return known(false);
  if (row.state === 'hidden')
    return unknown("rollgate's role lacks the privileges to read pg_stat_replication");
  const rule = ruleOf(primary.facts);
  if (rule.kind === 'unknown') return rule;
  const counts = rule.value?.names.some((n) => n === '*' || n.toLowerCase() === answer.spec.id.toLowerCase());
  return known(row.state === 'streaming' && (counts !== true || row.syncState !== 'async'));
}

const timelineOf = (answer: Answer): Observed<number> => {
  const timeline = answer.facts?.timeline;
  return timeline === undefined || timeline === null ? unknown('the timeline is unknown') : known(timeline);
};

function durabilityOf(primary: Answer): Observed<'quorum' | 'asynchronous'> {
  if (!primary.facts) return unknown('no response');
  const rule = ruleOf(primary.facts);
  if (rule.kind === 'unknown') return rule;
  const waits = !['off', 'local'].includes(primary.facts.synchronousCommit);
  return known(rule.value && rule.value.count > 0 && waits ? 'quorum' : 'asynchronous');
}
