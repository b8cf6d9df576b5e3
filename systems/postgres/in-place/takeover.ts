import { ifReachable } from '../server/primary.js';
import { exactReplicas } from './fence.js';
import { withUngatedClient } from './login-gate.js';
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

/**
 * Lets the supervisor replace a lost primary of the new version, and returns whether it did. The supervisor starts
 * converted replicas only after the decision to open that version, so a running one proves the decision.
 */
export async function permitFailover(upgrade: Upgrade): Promise<boolean> {
  if (!upgrade.supervisor.logsInAtStart) return false;
  for (const node of await readStates(upgrade, [...upgrade.job.layout.replicas])) {
    if (!node.exposed || node.decision === 'rollback') continue;
    const server = { id: node.id, systemId: node.converted ?? '' };
    if (!(await ifReachable(withUngatedClient(upgrade, server, () => Promise.resolve(true))))) continue;
    await resumeFailover(upgrade, 'new', [node]);
    return true;
  }
  return false;
}
