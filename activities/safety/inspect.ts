import {
  type ClusterSpec,
  type ClusterView,
  type EffectContext,
  nodesOf,
  notTried,
  type Obstacle,
  valueOf,
} from '../../core/index.js';
import { whyUnreachable } from '../../core/gates/checks.js';
import {
  candidateObstacles,
  divergenceObstacles,
  tuningNotes,
  reloadObstacles,
} from '../../core/safety/candidate.js';
import {
  changeNotes,
  plannedChanges,
  startObstacles,
  unsavedObstacles,
  userEditObstacles,
} from '../../core/safety/restart.js';
import { describeDeclined } from '../../core/safety/rules.js';
import type { PlannedSafety } from '../../core/safety/state.js';
import { observed } from '../observed.js';
import { readHealth, workingIn } from './health.js';
import { describeUnread, readFacts, type SafetyDependencies, tryReadFacts } from './read-facts.js';
import { nothingObserved } from '../../core/safety/kinds.js';
import type { Health, SafetyFacet } from '../../core/ports/safety.js';
import type { Reported } from '../../core/safety/facts.js';

interface SafetyInspection {
  readonly safety: PlannedSafety;
  readonly blockers: readonly Obstacle[];
  /** These apply only to a run that switches over. */
  readonly switchoverBlockers: readonly Obstacle[];
  readonly notes: readonly string[];
}

const undeclared: SafetyInspection = {
  safety: {
    ...nothingObserved,
    unverified: [
      'settings, users, signs of damage and repeated switchover attempts: the plugin does not implement `safety`',
    ],
  },
  blockers: [],
  switchoverBlockers: [],
  notes: [],
};

const summarize = (
  deps: SafetyDependencies,
  facet: SafetyFacet,
  nodes: readonly Reported[],
  health: Health,
): PlannedSafety => ({
  comparesNodes: nodes.some(
    ({ facts, unread = [] }) => Object.keys(facts).length > 0 || unread.some(({ kinds }) => kinds),
  ),
  changes: plannedChanges(nodes),
  working: workingIn(health),
  unverified: [...describeDeclined(facet.rules), ...describeUnread(deps, [...nodes, health])],
});

/** Applies the safety rules to a whole cluster for a plan. Other checks reject unreachable nodes and missing primaries. */
export async function inspectSafety(
  deps: SafetyDependencies,
  cluster: ClusterSpec,
  view: ClusterView,
  ctx: EffectContext,
): Promise<SafetyInspection> {
  const facet = deps.system(cluster).safety;
  if (!facet) return undeclared;
  const reachable = nodesOf(view).filter(
    (n) => !whyUnreachable(n) && cluster.nodes.some(({ id }) => id === n.id),
  );
  const [health, ...results] = await Promise.all([
    readHealth(deps, cluster, ctx),
    ...reachable.map(async ({ id }) => ({
      id,
      ...(await observed(() => readFacts(deps, cluster, id, ctx), ctx)),
    })),
  ]);
  const nodes = results.flatMap((result) => valueOf(result) ?? []);
  const groups = view.groups.flatMap((group) => {
    const primary = nodes.find(({ id }) => id === group.primaries[0]);
    // Every promotable node is compared, because a rollback may need a different candidate than the upgrade.
    const candidates = nodes.filter(
      (node) => node !== primary && group.nodes.some(({ id, aside }) => id === node.id && !aside),
    );
    return primary ? [[primary, candidates] as const] : [];
  });
  const unintended = [
    ...unsavedObstacles(nodes, facet),
    ...groups.flatMap((group) => reloadObstacles(group.flat(), facet)),
  ];
  const isNew = ({ acceptAs }: Obstacle): boolean => !unintended.some((other) => other.acceptAs === acceptAs);
  return {
    safety: summarize(deps, facet, nodes, health),
    blockers: [
      ...results.flatMap((r) => (r.kind === 'unknown' ? notTried(r.id, deps.secrets.redact(r.reason)) : [])),
      ...startObstacles(nodes),
      ...unintended,
      ...userEditObstacles(nodes).filter(isNew),
    ],
    switchoverBlockers: groups
      .flatMap((group) => [...candidateObstacles(...group, facet), ...divergenceObstacles(...group, facet)])
      .filter(isNew),
    notes: [...changeNotes(nodes), ...new Set(groups.flatMap((group) => tuningNotes(...group)))],
  };
}

/** Applies the restart and health rules to nodes that have no primary to be compared with. */
export async function inspectWithoutPrimary(
  deps: SafetyDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<Omit<SafetyInspection, 'switchoverBlockers'>> {
  const facet = deps.system(cluster).safety;
  if (!facet) return undeclared;
  const nodes = await Promise.all(cluster.nodes.map(({ id }) => tryReadFacts(deps, cluster, id, ctx)));
  return {
    safety: summarize(deps, facet, nodes, await readHealth(deps, cluster, ctx)),
    blockers: unsavedObstacles(nodes, facet).map((blocker) => ({
      ...blocker,
      remedy: 'Add the setting to the cluster file. For etcd, add its flag to `settings.args`.',
    })),
    notes: changeNotes(nodes),
  };
}
