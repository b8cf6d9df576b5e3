import type { RiskName } from '../../../core/codes.js';
import { plural } from '../../../core/format.js';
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
} from '../../../core/index.js';
import { callAdapter, settingsOf } from './adapter.js';
import type { Description } from './describe.js';
import {
  durabilityObstacles,
  groupObstacles,
  drainObstacles,
  type ObserveContext,
  nodeObstacles,
  type NodeReport,
  voterObstacles,
} from './obstacles.js';
import type { AdapterResponse } from './protocol.js';

type NodeState = AdapterResponse<'observe'>;

export type Observe = (cluster: ClusterSpec, ctx: EffectContext, only?: GroupId) => Promise<ClusterView>;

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

/** Removes duplicates, because every node may report the same cluster-wide blocker. */
export const distinct = (all: readonly Obstacle[]): Obstacle[] =>
  all.filter((o, i) => all.findIndex((first) => first.code === o.code && first.message === o.message) === i);

async function observeGroup(
  adapter: ObserveContext,
  description: Description,
  id: GroupId,
): Promise<{ view: GroupView; obstacles: Obstacle[] }> {
  const { cluster, ctx } = adapter;
  const observeNode = async (spec: NodeSpec): Promise<NodeReport> => {
    let slow: string | undefined;
    const onSlow = (warning: string): void => {
      slow = warning;
      adapter.onSlow?.(warning);
    };
    try {
      const state = await callAdapter({ ...adapter, onSlow }, spec.id, 'observe', {});
      return { spec, state, failure: '', slow };
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof RollgateError)) throw error;
      return { spec, state: undefined, failure: error.message };
    }
  };
  const responses = await Promise.all(cluster.nodes.filter((n) => n.group === id).map(observeNode));
  const firstReports = discardForeign(responses);
  const primary = primariesOf(firstReports, description)[0]?.state;
  const committed = primary?.committed ?? primary?.applied;
  // A replica may appear behind only because it responded before the primary, so query such replicas again.
  const seemsBehind = ({ state }: NodeReport): boolean =>
    state?.inSync === undefined &&
    state?.applied !== undefined &&
    committed !== undefined &&
    state.applied < committed;
  const reports = discardForeign(
    await Promise.all(firstReports.map(async (s) => (seemsBehind(s) ? observeNode(s.spec) : s))),
  );
  const context = { cluster, description, committed };
  const obstacles = await Promise.all(reports.map((s) => nodeObstacles(adapter, s)));
  return {
    view: groupView(id, reports, context),
    obstacles: [
      // Use the unfiltered responses, because differing cluster IDs reveal shards that were put in one group.
      ...groupObstacles(cluster, responses),
      ...obstacles.flat(),
      ...voterObstacles(cluster, description, primariesOf(reports, description)),
      ...drainObstacles(reports, description),
    ],
  };
}

/**
 * Discards responses that do not have the most common cluster ID, because the node's address or the adapter
 * is wrong. In a tie, all responses are discarded.
 */
function discardForeign(reports: readonly NodeReport[]): NodeReport[] {
  const clusters = reports.flatMap((s) => s.state?.cluster ?? []);
  const count = (id: string): number => clusters.filter((c) => c === id).length;
  const [first, second] = [...new Set(clusters)].sort((a, b) => count(b) - count(a));
  const isTie = first !== undefined && second !== undefined && count(first) === count(second);
  const majority = isTie ? undefined : first;
  return reports.map((s) => {
    if (s.state === undefined || s.state.cluster === majority) return s;
    const failure = `the server at ${s.spec.address} belongs to cluster ${s.state.cluster}, but ${majority === undefined ? 'the nodes do not agree on a cluster ID' : `the other nodes belong to cluster ${majority}`}`;
    return { ...s, state: undefined, failure };
  });
}

/**
 * Returns the nodes that report the primary role, with the latest epoch first. A primary of an earlier epoch
 * counts only if it acknowledges writes alone, because it then accepts writes that will be lost.
 */
function primariesOf(reports: readonly NodeReport[], { acknowledges }: Description): NodeReport[] {
  const latest = Math.max(0, ...reports.map((s) => s.state?.epoch ?? 0));
  const all = reports.filter((s) => s.state?.role === 'primary');
  const current = all.filter((s) => (s.state?.epoch ?? latest) === latest);
  return acknowledges === 'primary' ? [...new Set([...current, ...all])] : current;
}

interface Context {
  readonly cluster: ClusterSpec;
  readonly description: Description;
  /** The index of the last entry that the primary reported as committed. */
  readonly committed: number | undefined;
}

function durabilityOf({ acknowledges }: Description): GroupView['durability'] {
  if (acknowledges !== undefined) return known(acknowledges === 'quorum' ? 'quorum' : 'asynchronous');
  return unknown(
    'the adapter does not report "acknowledges" (which nodes must have a write before it is acknowledged)',
  );
}

function groupView(id: string, reports: readonly NodeReport[], context: Context): GroupView {
  const primaries = primariesOf(reports, context.description);
  const [primary] = primaries;
  const epoch = primary?.state?.serving === true ? primary.state.epoch : undefined;
  const level = levelOf(reports);
  return {
    id,
    primaries: primaries.map((s) => s.spec.id),
    epoch:
      epoch === undefined ? unknown('no healthy primary reported an epoch (leadership term)') : known(epoch),
    durability: durabilityOf(context.description),
    ...(level && { featureLevel: level }),
    nodes: reports.map((s) => nodeView(s, reports, context)),
  };
}

/** Returns undefined if the service has no feature level. */
function levelOf(reports: readonly NodeReport[]): FeatureLevelView | undefined {
  if (reports.every((s) => s.state && s.state.level === undefined)) return undefined;
  const levels = new Set(reports.map((s) => s.state?.level));
  const [active] = levels;
  const isUniform = levels.size === 1 && active !== undefined;
  const text = reports.map((s) => `${s.spec.id} ${s.state?.level ?? 'unknown'}`).join(', ');
  return {
    active: isUniform ? known(active) : unknown(`the nodes do not report the same feature level: ${text}`),
    // A custom service lowers its level with one log entry, so no downgrade is ever pending.
    downgrade: known(undefined),
  };
}

function nodeView(node: NodeReport, reports: readonly NodeReport[], context: Context): NodeView {
  const { spec, state, failure, slow } = node;
  const unavailable = unknown(failure);
  const fromState = <T>(read: (s: NodeState) => Observed<T>): Observed<T> =>
    state ? read(state) : unavailable;
  const reported = <T>(value: T | undefined, field: string): Observed<T> =>
    value === undefined ? unknown(`the adapter does not report "${field}"`) : known(value);
  const asMember = <T>(read: (s: NodeState) => Observed<T>): Observed<T> =>
    fromState((s) =>
      s.role === 'none' ? unknown(`${spec.id} is not a cluster member or has no known primary`) : read(s),
    );
  const { lag, inSync } = syncState(node, context);
  return {
    id: spec.id,
    group: spec.group,
    address: spec.address,
    lag: asMember(() => lag),
    reachable: fromState(() => known(true)),
    // `asMember` has already handled `none`. The test only narrows the type.
    role: asMember((s) => (s.role === 'none' ? unknown('') : known(s.role))),
    version: fromState((s) => known(s.version)),
    serving: asMember((s) => known(s.serving)),
    position: asMember(({ applied: offset }) =>
      reported(offset === undefined ? undefined : { offset, text: `entry ${offset}` }, 'applied'),
    ),
    inSync: asMember((s) => (s.role === 'learner' ? known(false) : inSync)),
    upstream: asMember((s) => (s.role === 'primary' ? known(undefined) : reported(s.follows, 'follows'))),
    epoch: asMember((s) => reported(s.epoch, 'epoch')),
    identity: fromState((s) => known(s.cluster)),
    inFlight: asMember((s) => known(s.inFlight ?? { count: 0, oldestMs: 0, counted: false })),
    startedAt: unknown('adapters do not report the start time'),
    stop: stopSafety(spec.id, reports, context),
    ...(context.description.verbs.includes('drain') && {
      leads: fromState((s) => reported(s.leads, 'leads')),
    }),
    ...(slow !== undefined && { slow }),
    ...(state?.level !== undefined && { featureLevel: known(state.level) }),
    ...(state?.understands && { understands: known(state.understands) }),
    ...(state?.levelSince !== undefined && {
      levelSince: known({ offset: state.levelSince, text: `entry ${state.levelSince}` }),
    }),
  };
}

/** Uses the node's own `inSync` report if present, and otherwise compares log indexes with the primary. */
function syncState(
  { state, failure }: NodeReport,
  { cluster, committed }: Context,
): Pick<NodeView, 'lag' | 'inSync'> {
  if (!state) return { lag: unknown(failure), inSync: unknown(failure) };
  if (state.inSync !== undefined) {
    if (state.role === 'primary') return { lag: known(0), inSync: known(true) };
    const reason = state.inSync
      ? 'the adapter does not report "lag"'
      : 'the replica has not caught up with the primary yet';
    return { lag: state.lag === undefined ? unknown(reason) : known(state.lag), inSync: known(state.inSync) };
  }
  if (committed === undefined || state.applied === undefined) {
    const noPosition = unknown('no primary reported its log position');
    return { lag: noPosition, inSync: noPosition };
  }
  const lag = Math.max(0, committed - state.applied);
  return { lag: known(lag), inSync: known(lag <= settingsOf(cluster).maxLag) };
}

/**
 * Determines whether enough voters remain serving and in sync for a quorum if the node stops. For a service
 * without voters, the adapter's `stop` field decides, and may name a risk that the operator can
 * acknowledge with `--accept`.
 */
function stopSafety(id: string, reports: readonly NodeReport[], context: Context): StopSafety {
  const [primary] = primariesOf(reports, context.description);
  const voters = primary?.state?.voters;
  const declared = reports.find((s) => s.spec.id === id)?.state?.stop;
  if (!primary) return { verdict: 'unknown', evidence: 'no primary is reachable' };
  if (!voters) {
    if (!declared)
      return {
        verdict: 'unknown',
        evidence: 'the adapter reports neither "voters" nor "stop" in its "observe" response',
      };
    const { safe, why, acceptAs: name } = declared;
    // Adapters do not support temporary overrides of settings.
    const acceptableRisk =
      safe || name === undefined ? undefined : { name: name as RiskName, risk: why, borrow: [] };
    return {
      verdict: safe ? 'pass' : 'hold',
      evidence: why,
      ...(acceptableRisk && { window: acceptableRisk }),
    };
  }
  const quorum = Math.floor(voters.length / 2) + 1;
  const healthy = voters.filter((voter) => {
    const report = reports.find((s) => s.spec.id === voter);
    return (
      voter !== id && report?.state?.serving === true && valueOf(syncState(report, context).inSync) === true
    );
  });
  return {
    verdict: healthy.length >= quorum ? 'pass' : 'hold',
    evidence: `a quorum requires ${quorum} of ${voters.length} voters; without ${id}, ${healthy.length} ${plural(healthy.length, 'is', 'are')} healthy and in sync${healthy.length === 0 ? '' : ` (${healthy.join(', ')})`}`,
  };
}
