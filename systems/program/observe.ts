import { plural } from '../../core/format.js';
import {
  type ClusterSpec,
  type ClusterView,
  type EffectContext,
  type FeatureLevelView,
  type GroupId,
  groupsIn,
  type GroupView,
  known,
  type NodeSpec,
  type NodeView,
  type Observed,
  type Obstacle,
  RollgateError,
  type StopSafety,
  unknown,
  valueOf,
} from '../../core/index.js';
import { callAdapter, settingsOf } from './adapter.js';
import type { Description } from './describe.js';
import {
  durabilityObstacles,
  groupObstacles,
  leadObstacles,
  type ObserveContext,
  obstaclesOf,
  type Seen,
  voterObstacles,
} from './obstacles.js';
import type { Answer } from './protocol.js';

type Said = Answer<'observe'>;

/** A look at the nodes of one group, or of all. */
export type Look = (cluster: ClusterSpec, ctx: EffectContext, only?: GroupId) => Promise<ClusterView>;

/** One fresh look at every node, or at those of one group, in parallel. */
export async function observe(
  adapter: ObserveContext,
  description: Description,
  only?: GroupId,
): Promise<ClusterView> {
  const { cluster } = adapter;
  const groups = await Promise.all(
    (only === undefined ? groupsIn(cluster) : [only]).map((id) => observeGroup(adapter, description, id)),
  );
  return {
    cluster: cluster.name,
    system: cluster.system,
    observedAt: new Date().toISOString(),
    positionUnit: description.lagUnit,
    groups: groups.map((g) => g.view),
    obstacles: [...distinct(groups.flatMap((g) => g.obstacles)), ...durabilityObstacles(description)],
  };
}

/** What every node says of the whole cluster is said once. */
const distinct = (all: readonly Obstacle[]): Obstacle[] =>
  all.filter((o, i) => all.findIndex((first) => first.code === o.code && first.message === o.message) === i);

async function observeGroup(
  adapter: ObserveContext,
  description: Description,
  id: GroupId,
): Promise<{ view: GroupView; obstacles: Obstacle[] }> {
  const { cluster, ctx } = adapter;
  const look = async (spec: NodeSpec): Promise<Seen> => {
    let slow: string | undefined;
    const onSlow = (what: string): void => {
      slow = what;
      adapter.onSlow?.(what);
    };
    try {
      const said = await callAdapter({ ...adapter, onSlow }, spec.id, 'observe', {});
      return { spec, said, failure: '', slow };
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof RollgateError)) throw error;
      return { spec, said: undefined, failure: error.message };
    }
  };
  const answered = await Promise.all(cluster.nodes.filter((n) => n.group === id).map(look));
  const first = ofOneCluster(answered);
  const leading = primariesOf(first, description)[0]?.said;
  const end = leading?.committed ?? leading?.applied;
  // What the primary had is known now: whoever seemed behind may only have been asked before it.
  const seemsBehind = ({ said }: Seen): boolean =>
    said?.inSync === undefined && said?.applied !== undefined && end !== undefined && said.applied < end;
  const seen = ofOneCluster(await Promise.all(first.map(async (s) => (seemsBehind(s) ? look(s.spec) : s))));
  const context = { cluster, description, end };
  const obstacles = await Promise.all(seen.map((s) => obstaclesOf(adapter, s)));
  return {
    view: groupView(id, seen, context),
    obstacles: [
      ...groupObstacles(cluster, answered),
      ...obstacles.flat(),
      ...voterObstacles(cluster, description, primariesOf(seen, description)),
      ...leadObstacles(seen, description),
    ],
  };
}

/**
 * What speaks for another cluster than most of the nodes is none of them: its address, or the adapter, is wrong. Where
 * there is no most, nobody knows which of them is meant.
 */
function ofOneCluster(seen: readonly Seen[]): Seen[] {
  const clusters = seen.flatMap((s) => s.said?.cluster ?? []);
  const count = (id: string): number => clusters.filter((c) => c === id).length;
  const [first, second] = [...new Set(clusters)].sort((a, b) => count(b) - count(a));
  const isTie = first !== undefined && second !== undefined && count(first) === count(second);
  const own = isTie ? undefined : first;
  return seen.map((s) => {
    if (s.said === undefined || s.said.cluster === own) return s;
    const failure = `the server at ${s.spec.address} belongs to cluster ${s.said.cluster}, but ${own === undefined ? 'the nodes do not agree on a cluster ID' : `the other nodes belong to cluster ${own}`}`;
    return { ...s, said: undefined, failure };
  });
}

/**
 * Those that say they are the primary, the latest first. One of an older epoch does not count where it needs others to acknowledge
 * anything; where it needs nobody, it takes writes that will be lost.
 */
function primariesOf(seen: readonly Seen[], { acknowledges }: Description): Seen[] {
  const latest = Math.max(0, ...seen.map((s) => s.said?.epoch ?? 0));
  const all = seen.filter((s) => s.said?.role === 'primary');
  const present = all.filter((s) => (s.said?.epoch ?? latest) === latest);
  return acknowledges === 'primary' ? [...new Set([...present, ...all])] : present;
}

interface Context {
  readonly cluster: ClusterSpec;
  readonly description: Description;
  /** The last entry that the primary knew to be committed. */
  readonly end: number | undefined;
}

function groupView(id: string, seen: readonly Seen[], context: Context): GroupView {
  const primaries = primariesOf(seen, context.description);
  const [primary] = primaries;
  const { acknowledges } = context.description;
  const epoch = primary?.said?.serving === true ? primary.said.epoch : undefined;
  const level = levelOf(seen);
  return {
    id,
    primaries: primaries.map((s) => s.spec.id),
    epoch:
      epoch === undefined ? unknown('no healthy primary reported an epoch (leadership term)') : known(epoch),
    durability:
      acknowledges === undefined
        ? unknown(
            'the adapter does not report "acknowledges" (which nodes must have a write before it is acknowledged)',
          )
        : known(acknowledges === 'quorum' ? 'quorum' : 'asynchronous'),
    ...(level && { featureLevel: level }),
    nodes: seen.map((s) => nodeView(s, seen, context)),
  };
}

function levelOf(seen: readonly Seen[]): FeatureLevelView | undefined {
  if (seen.every((s) => s.said && s.said.level === undefined)) return undefined;
  const levels = new Set(seen.map((s) => s.said?.level));
  const [active] = levels;
  const isOne = levels.size === 1 && active !== undefined;
  const text = seen.map((s) => `${s.spec.id} ${s.said?.level ?? 'unknown'}`).join(', ');
  return {
    active: isOne ? known(active) : unknown(`the nodes do not report the same feature level: ${text}`),
    downgrade: known(undefined),
  };
}

function nodeView(node: Seen, seen: readonly Seen[], context: Context): NodeView {
  const { spec, said, failure, slow } = node;
  const silent = unknown(failure);
  const when = <T>(read: (s: Said) => Observed<T>): Observed<T> => (said ? read(said) : silent);
  const told = <T>(value: T | undefined, what: string): Observed<T> =>
    value === undefined ? unknown(`the adapter does not report "${what}"`) : known(value);
  const asMember = <T>(read: (s: Said) => Observed<T>): Observed<T> =>
    when((s) =>
      s.role === 'none' ? unknown(`${spec.id} is not a cluster member or has no known primary`) : read(s),
    );
  const { lag, inSync } = syncOf(node, context);
  return {
    id: spec.id,
    group: spec.group,
    address: spec.address,
    lag: asMember(() => lag),
    reachable: when(() => known(true)),
    role: asMember((s) => (s.role === 'none' ? unknown('') : known(s.role))),
    version: when((s) => known(s.version)),
    serving: asMember((s) => known(s.serving)),
    position: asMember(({ applied: offset }) =>
      told(offset === undefined ? undefined : { offset, text: `entry ${offset}` }, 'applied'),
    ),
    inSync: asMember((s) => (s.role === 'learner' ? known(false) : inSync)),
    upstream: asMember((s) => (s.role === 'primary' ? known(undefined) : told(s.follows, 'follows'))),
    epoch: asMember((s) => told(s.epoch, 'epoch')),
    identity: when((s) => known(s.cluster)),
    inFlight: asMember((s) => known(s.inFlight ?? { count: 0, oldestMs: 0, counted: false })),
    startedAt: unknown('adapters do not report the start time'),
    stop: stopSafety(spec.id, seen, context),
    ...(context.description.verbs.includes('drain') && {
      leads: when((s) => told(s.leads, 'leads')),
    }),
    ...(slow !== undefined && { slow }),
    ...(said?.level !== undefined && { featureLevel: known(said.level) }),
    ...(said?.understands && { understands: known(said.understands) }),
    ...(said?.levelSince !== undefined && {
      levelSince: known({ offset: said.levelSince, text: `entry ${said.levelSince}` }),
    }),
  };
}

/** How far a node is from its primary: by its own word where it has one, else by the log that they share. */
function syncOf({ said, failure }: Seen, { cluster, end }: Context): Pick<NodeView, 'lag' | 'inSync'> {
  if (!said) return { lag: unknown(failure), inSync: unknown(failure) };
  if (said.inSync !== undefined) {
    if (said.role === 'primary') return { lag: known(0), inSync: known(true) };
    const why = said.inSync
      ? 'the adapter does not report "lag"'
      : 'the replica has not caught up with the primary yet';
    return { lag: said.lag === undefined ? unknown(why) : known(said.lag), inSync: known(said.inSync) };
  }
  if (end === undefined || said.applied === undefined) {
    const dark = unknown('no primary reported its log position');
    return { lag: dark, inSync: dark };
  }
  const lag = Math.max(0, end - said.applied);
  return { lag: known(lag), inSync: known(lag <= settingsOf(cluster).maxLag) };
}

/** Would the voters keep a quorum of nodes that answer, serve and are up to date? Where there are none, the adapter says it. */
function stopSafety(id: string, seen: readonly Seen[], context: Context): StopSafety {
  const [primary] = primariesOf(seen, context.description);
  const voters = primary?.said?.voters;
  const own = seen.find((s) => s.spec.id === id)?.said?.stop;
  if (!primary) return { verdict: 'unknown', evidence: 'no primary is reachable' };
  if (!voters) {
    if (!own)
      return {
        verdict: 'unknown',
        evidence: 'the adapter reports neither "voters" nor "stop" in its "observe" response',
      };
    const { safe, why, acceptAs: name } = own;
    const window = safe || name === undefined ? undefined : { name, risk: why, borrow: [] };
    return { verdict: safe ? 'pass' : 'hold', evidence: why, ...(window && { window }) };
  }
  const quorum = Math.floor(voters.length / 2) + 1;
  const left = voters.filter((voter) => {
    const found = seen.find((s) => s.spec.id === voter);
    return voter !== id && found?.said?.serving === true && valueOf(syncOf(found, context).inSync) === true;
  });
  return {
    verdict: left.length >= quorum ? 'pass' : 'hold',
    evidence: `a quorum requires ${quorum} of ${voters.length} voters; without ${id}, ${left.length} ${plural(left.length, 'is', 'are')} healthy and in sync${left.length === 0 ? '' : ` (${left.join(', ')})`}`,
  };
}
