import type { ClientBase } from 'pg';
import { waitUntil } from '../../../util/poll.js';
import { changeHost } from '../clone/host-context.js';
import { acceptsConnections } from '../clone/members.js';
import { ifReachable, serverOf } from '../server/primary.js';
import { yieldsRows } from '../server/query.js';
import { convert, startNewVersion } from './convert.js';
import { gateAdmitsReplicas, gateName, withUngatedClient } from './login-gate.js';
import { findPrimary, requireStreaming } from './replication.js';
import {
  isHostUnreachable,
  type NodeState,
  onAvailable,
  outOfOrder,
  requireState,
  scriptNamed,
  type Upgrade,
} from './state.js';
import { mayHaveFailedOver, vetoTakeover } from './takeover.js';

const openScript = scriptNamed('open');

/** Records the decision for the new version, and makes its primary accept clients, also after a reboot. */
export async function open(upgrade: Upgrade): Promise<void> {
  const { deps, job, clusters, supervisor, ctx } = upgrade;
  const { layout } = job;
  const primary = await stateUnlessReplaced(upgrade);
  if (!primary) return;
  if (primary.decision === 'rollback') throw outOfOrder('the upgrade has been rolled back');
  if (primary.resumed) return;
  const isRepeated = primary.decision === 'open';
  // An operator may have promoted a replica. The previous primary must then keep any login gate.
  if (isRepeated && (await findPrimary(upgrade, layout.replicas)) !== undefined) return;
  if (!isRepeated && !primary.verified) {
    // A rollback may have found that the linked files are the only copy.
    if (!(primary.exposed && layout.mode === 'link')) throw outOfOrder('the conversion is incomplete');
    await convert(upgrade);
  }
  if (!isRepeated && !(await vetoTakeover(upgrade, primary)))
    throw outOfOrder('the upgrade has been rolled back');
  const needsRestart = primary.record.hasWorkers && !supervisor.logsInAtStart;
  if (needsRestart) await stopIfWorkersAreDisabled(upgrade, primary);
  await changeHost(primary.hostCtx, 'open the new version', { script: openScript, args: [gateName] });

  const server = serverOf(deps.sessions, clusters.new, primary.id);
  const start = (replicas: readonly string[]) =>
    supervisor.start(job, { primary: primary.id, replicas }, 'new', ctx);
  if (supervisor.logsInAtStart) await startNewVersion(upgrade, primary);
  if (!(await acceptsConnections(server))) {
    if (!supervisor.logsInAtStart) await start([]);
    await waitUntil(() => acceptsConnections(server), { timeoutMs: 10_000, pollMs: 10 }, ctx);
    await server.withClient((client) => client.query('SELECT'));
  }
  if (supervisor.logsInAtStart || (!isRepeated && !needsRestart && gateAdmitsReplicas(parseInt(job.to, 10))))
    return;
  // The decision is final, so a failed replica must not keep the clients paused.
  await onAvailable(upgrade, layout.replicas, async (id) => {
    await start([id]);
    await requireStreaming(upgrade, primary.record, [id]);
  });
}

/** Returns the primary's state, or `undefined` if its host is lost and a converted replica has taken over. */
async function stateUnlessReplaced(upgrade: Upgrade): Promise<NodeState | undefined> {
  const { primary, replicas } = upgrade.job.layout;
  try {
    return await requireState(upgrade, primary);
  } catch (error) {
    if (!isHostUnreachable(error)) throw error;
    const states = await onAvailable(upgrade, replicas, (id) => requireState(upgrade, id));
    if (states.some(mayHaveFailedOver) && (await findPrimary(upgrade, replicas)) !== undefined)
      return undefined;
    throw error;
  }
}

async function stopIfWorkersAreDisabled(upgrade: Upgrade, { id, decision }: NodeState): Promise<void> {
  const areDisabled = (client: ClientBase) =>
    yieldsRows(client, "SELECT WHERE current_setting('max_worker_processes') = '0'");
  if (decision === undefined || (await ifReachable(withUngatedClient(upgrade, { id }, areDisabled))))
    await upgrade.supervisor.stop(upgrade.job, id, 'new', upgrade.ctx);
}
