import type { ClientBase } from 'pg';
import { waitUntil } from '../../../util/poll.js';
import { changeHost } from '../clone/host-context.js';
import { acceptsConnections } from '../clone/members.js';
import { ifReachable, serverOf } from '../server/primary.js';
import { yieldsRows } from '../server/query.js';
import { convert, startNewVersion } from './convert.js';
import { gateAdmitsReplicas, gateName, withUngatedClient } from './login-gate.js';
import { findPromoted, observeReplicas, requireKnownRoles } from './promotion.js';
import { requireStreaming } from './replication.js';
import {
  isHostUnreachable,
  type NodeState,
  onAvailable,
  outOfOrder,
  requireState,
  scriptNamed,
  type Upgrade,
} from './state.js';
import { adoptFailover, mayHaveFailedOver, vetoTakeover } from './takeover.js';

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
  // The previous primary must keep any login gate.
  if (await isReplaced(upgrade, primary)) return;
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

/** Returns whether a promoted replica is running in place of the primary. Throws if that is uncertain. */
async function isReplaced(upgrade: Upgrade, primary: NodeState): Promise<boolean> {
  const { deps, job, clusters } = upgrade;
  const replicas = await observeReplicas(upgrade, job.layout.replicas);
  const isDecided = primary.decision === 'open';
  // Opening changes nothing on a primary that already accepts clients, so they need not wait for a failed replica.
  if (isDecided && (await acceptsConnections(serverOf(deps.sessions, clusters.new, primary.id))))
    return replicas.some(({ isPrimary }) => isPrimary);
  const promoted = findPromoted(replicas, 'new');
  if (promoted === undefined) requireKnownRoles(primary, replicas);
  else if (!isDecided) {
    // The primary's host may have returned after a rollback attempt permitted the failover.
    const wasPermitted = replicas.some(({ state }) => state?.resumed);
    if (!wasPermitted || (await adoptFailover(upgrade, primary)).decision !== 'open')
      throw outOfOrder(`${promoted} was promoted during the cutover`);
  }
  return promoted !== undefined;
}

/** Returns the primary's state, or `undefined` if its host is lost and a converted replica has taken over. */
async function stateUnlessReplaced(upgrade: Upgrade): Promise<NodeState | undefined> {
  const { primary, replicas } = upgrade.job.layout;
  try {
    return await requireState(upgrade, primary);
  } catch (error) {
    if (!isHostUnreachable(error)) throw error;
    const observed = await observeReplicas(upgrade, replicas);
    const hasFailedOver = observed.some(({ state }) => state && mayHaveFailedOver(state));
    if (hasFailedOver && findPromoted(observed, 'new') !== undefined) return undefined;
    throw error;
  }
}

async function stopIfWorkersAreDisabled(upgrade: Upgrade, { id, decision }: NodeState): Promise<void> {
  const areDisabled = (client: ClientBase) =>
    yieldsRows(client, "SELECT WHERE current_setting('max_worker_processes') = '0'");
  if (decision === undefined || (await ifReachable(withUngatedClient(upgrade, { id }, areDisabled))))
    await upgrade.supervisor.stop(upgrade.job, id, 'new', upgrade.ctx);
}
