import { exactReplicas } from './fence.js';
import { observeReplicas, promotedDuringRollback, type Replica, requireKnownRoles } from './promotion.js';
import {
  allFinished,
  hostOf,
  type NodeState,
  readState,
  readStates,
  recordOnce,
  replicaIds,
  type Upgrade,
} from './state.js';
import type { Version } from './supervisor.js';

/*
 * The decision between the versions is stored on the primary's host. If that host is lost, the spare may take over
 * only if the primary can never accept writes, in either version. The spare and each converted replica therefore have
 * one irrevocable vote. A takeover needs all votes, and the primary needs one veto before it accepts writes again.
 * If the spare is the only voter, there is no takeover, because the loss of the spare would then block the primary.
 */

const permitsTakeover = ({ job }: Upgrade): boolean => job.layout.replicas.length > 0;

async function vote(upgrade: Upgrade, id: string, value: 'granted' | 'vetoed'): Promise<boolean> {
  return (await recordOnce({ hostCtx: hostOf(upgrade, id) }, 'takeover', value)).takeover === value;
}

/**
 * Rules out a takeover. Returns false if one has been granted.
 * @throws HOST_UNKNOWN if the result depends on an unreachable host.
 */
export async function vetoTakeover(upgrade: Upgrade, primary: NodeState): Promise<boolean> {
  if (!primary.proven || !permitsTakeover(upgrade)) return true;
  const errors: unknown[] = [];
  for (const id of exactReplicas(upgrade)) {
    try {
      if (await vote(upgrade, id, 'vetoed')) return true;
    } catch (error) {
      errors.push(error);
    }
  }
  // The spare is promoted only after a complete vote, or after the primary has decided to roll back.
  if (errors.length === 0 || (await readSpare(upgrade))?.promoted) return false;
  throw errors[0];
}

export const readSpare = async (upgrade: Upgrade): Promise<NodeState | undefined> => {
  const { spare } = upgrade.job.layout;
  return spare === undefined ? undefined : readState(hostOf(upgrade, spare));
};

/** Returns whether the spare may be promoted without the primary's host. */
export async function requestTakeover(upgrade: Upgrade): Promise<boolean> {
  if (!permitsTakeover(upgrade) || !(await readSpare(upgrade))?.proven) return false;
  return (await allFinished(exactReplicas(upgrade).map((id) => vote(upgrade, id, 'granted')))).every(Boolean);
}

/** Returns the choice of the primary to the supervisor, after recording that on `nodes`. */
export async function resumeFailover(
  upgrade: Upgrade,
  version: Version,
  nodes: readonly NodeState[],
): Promise<void> {
  await allFinished(nodes.map((node) => recordOnce(node, 'resumed', 'yes')));
  await upgrade.supervisor.resumeFailover(upgrade.job, version, upgrade.ctx);
}

/**
 * Gives up the upgrade without the primary's host if no replica has been fenced, and returns whether it did. The new
 * version cannot start then, because that requires every replica to be fenced, which its decision now prevents.
 */
export async function abandonBeforeFence(upgrade: Upgrade): Promise<boolean> {
  const isUnfenced = (node: NodeState): boolean => !node.moved && node.fenced === undefined;
  const replicas = await readStates(upgrade, replicaIds(upgrade));
  if (replicas.length === 0 || !replicas.every(isUnfenced)) return false;
  const decided = await allFinished(replicas.map((node) => recordOnce(node, 'decision', 'rollback')));
  if (!decided.every(isUnfenced)) return false;
  await resumeFailover(upgrade, 'old', decided);
  return true;
}

/** Returns whether this node shows that the new version may accept writes without the planned primary. */
export const mayHaveFailedOver = (node: NodeState): boolean =>
  node.exposed !== undefined &&
  (node.resumed ?? node['promoted-new']) !== undefined &&
  node.decision !== 'rollback';

/**
 * Returns the reachable converted replicas through which clients may have written to the new version. A supervisor
 * that logs in starts them only after the decision or at an operator's request, so it is enough that one is running.
 */
const openedAmong = ({ supervisor }: Upgrade, replicas: readonly Replica[]): NodeState[] =>
  replicas.flatMap(({ state, isPrimary }) => {
    if (!state?.exposed || state.decision === 'rollback') return [];
    const isServing = isPrimary === true || (isPrimary === false && supervisor.logsInAtStart);
    return isServing || mayHaveFailedOver(state) ? [state] : [];
  });

/** Lets a converted replica replace the lost primary of the new version, and returns whether it did. */
export async function permitFailover(upgrade: Upgrade): Promise<boolean> {
  const opened = openedAmong(upgrade, await observeReplicas(upgrade, upgrade.job.layout.replicas));
  if (opened.length > 0) await resumeFailover(upgrade, 'new', opened);
  return opened.length > 0;
}

/**
 * Returns the primary's state after recording the decision that an operator made by promoting a converted replica.
 * A rollback would otherwise delete the writes to that replica.
 */
export async function adoptFailover(upgrade: Upgrade, primary: NodeState): Promise<NodeState> {
  if (primary.decision === 'open' || primary.converted === undefined) return primary;
  const replicas = await observeReplicas(upgrade, upgrade.job.layout.replicas);
  const [opened] = openedAmong(upgrade, replicas);
  if (!opened) {
    if (primary.decision === undefined) requireKnownRoles(primary, replicas);
    return primary;
  }
  const adopted = await recordOnce(primary, 'decision', 'open');
  if (adopted.decision === 'open') return adopted;
  throw promotedDuringRollback(upgrade, opened.id);
}
