import { type NodeId, RollgateError } from '../../../../core/index.js';
import { withDrainedSlots } from './consumers.js';
import { waitUntil } from '../../../util/poll.js';
import { changeHost } from '../clone/host-context.js';
import { ifReachable } from '../server/primary.js';
import { queryRow, scalar } from '../server/query.js';
import { readControl } from '../upgrade/switchover/control-file.js';
import { withUngatedClient } from './login-gate.js';
import { requirePlannedPrimary } from './prepare.js';
import { findPromoted, observeReplicas } from './promotion.js';
import { requireStreaming } from './replication.js';
import { allFinished, type NodeState, recordOnce, replicaIds, scriptNamed, type Upgrade } from './state.js';

/* Shuts down the old version, so that the spare and the converted replicas end at the primary's last checkpoint. */

const fenceScript = scriptNamed('fence');

/** Returns the replicas that must have all of the primary's WAL. */
export const exactReplicas = ({ job: { layout } }: Upgrade): NodeId[] => [
  ...layout.replicas,
  ...(layout.spare === undefined ? [] : [layout.spare]),
];

async function fenceNode(
  { job, supervisor, ctx }: Upgrade,
  node: NodeState,
  expected: string[],
): Promise<string> {
  if (!node.moved) await supervisor.stop(job, node.id, 'old', ctx);
  return (
    await changeHost(node.hostCtx, 'fence the old data', { script: fenceScript, args: expected })
  ).trim();
}

/** Stops and fences the primary, and returns the location of its shutdown checkpoint. */
export async function fencePrimary(upgrade: Upgrade, primary: NodeState): Promise<string> {
  if (primary.fenced !== undefined) return primary.fenced;
  const shutDown = () => fenceNode(upgrade, primary, ['shut down']);
  const mayHaveSlots = !primary.moved && (await requireCleanShutdownAhead(upgrade, primary));
  return mayHaveSlots ? withDrainedSlots(upgrade, shutDown) : shutDown();
}

/**
 * A shutdown sends its checkpoint only to connected replicas, and a crashed primary must recover first.
 * @returns whether the primary is running and may have logical slots
 */
async function requireCleanShutdownAhead(
  upgrade: Upgrade,
  { id, hostCtx, record }: NodeState,
): Promise<boolean> {
  const { job, supervisor, ctx } = upgrade;
  const replicas = exactReplicas(upgrade);
  const hasSlots = await ifReachable(
    withUngatedClient(upgrade, { id, systemId: record.oldSystemId }, (client) =>
      scalar<boolean>(
        client,
        "SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical') WHERE NOT pg_is_in_recovery()",
      ),
    ),
  );
  if (hasSlots === undefined) {
    const others = await observeReplicas(upgrade, replicaIds(upgrade));
    requirePlannedPrimary(upgrade, findPromoted(others, 'old') ?? id);
    // This finishes the shutdown of an interrupted attempt.
    await supervisor.stop(job, id, 'old', ctx);
    if ((await readControl(hostCtx.host, ctx)).cleanPrimary) return false;
    await supervisor.start(job, { primary: id, replicas }, 'old', ctx);
  }
  await requireStreaming(upgrade, record, replicas);
  return hasSlots ?? true;
}

/** Stops and fences all other nodes, which would otherwise serve stale reads. */
export async function fenceReplicas(
  upgrade: Upgrade,
  primary: NodeState,
  replicas: readonly NodeState[],
  checkpoint: string,
): Promise<void> {
  const pending = replicas.filter((node) => node.fenced === undefined);
  const exact = pending.filter(({ id }) => exactReplicas(upgrade).includes(id));
  // A cascading replica needs its upstream until it has the checkpoint. For a stopped node, the control file decides.
  await allFinished(exact.map(({ id }) => ifReachable(awaitReplay(upgrade, id, checkpoint))));
  await allFinished(
    pending.map((node) =>
      fenceNode(upgrade, node, exact.includes(node) ? ['shut down in recovery', checkpoint] : []),
    ),
  );
  const spare = replicas.find(({ id }) => id === upgrade.job.layout.spare);
  if (!spare || spare.proven) return;
  await recordOnce(primary, 'proven', 'yes', 'none');
  await recordOnce(spare, 'proven', 'yes', 'none');
}

/** Waits for as long as the replica makes progress. */
const awaitReplay = (upgrade: Upgrade, id: NodeId, checkpoint: string): Promise<void> =>
  withUngatedClient(upgrade, { id }, async (client) => {
    const query = () =>
      queryRow<{ lsn: string; done: boolean }>(
        client,
        'SELECT lsn::text, lsn > $1 AS done FROM pg_last_wal_replay_lsn() lsn',
        [checkpoint],
      );
    const options = { timeoutMs: 5000, pollMs: 100, soon: true };
    let { lsn } = await query();
    while (!(await waitUntil(async () => (await query()).done, options, upgrade.ctx))) {
      const previous = lsn;
      ({ lsn } = await query());
      if (lsn === previous)
        throw new RollgateError(
          'CANDIDATE_BEHIND',
          `replica ${id} stopped replaying WAL at ${lsn}, before the primary's shutdown checkpoint at ${checkpoint}`,
          `Check ${id} for paused recovery or a query that blocks it, then start the upgrade again.`,
        );
    }
  });
