import { exactReplicas } from './fence.js';
import { allFinished, hostOf, type NodeState, readState, recordOnce, type Upgrade } from './state.js';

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
