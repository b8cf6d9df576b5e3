import { changeHost } from '../clone/host-context.js';
import { convertReplicas } from './convert-replicas.js';
import { fencePrimary, fenceReplicas } from './fence.js';
import { locateNode, switchToNew } from './host/index.js';
import { gateAdmitsReplicas, gateSettings } from './login-gate.js';
import { recreateSlots, requireStreaming } from './replication.js';
import {
  allFinished,
  isHostUnreachable,
  type NodeState,
  outOfOrder,
  recordOnce,
  replicaIds,
  requireState,
  runUpgradeJob,
  scriptNamed,
  type Upgrade,
} from './state.js';

const upgradeScript = scriptNamed('upgrade');
const exposeScript = scriptNamed('expose');
const tryStartScript = scriptNamed('try-start');

/** Clients are paused throughout. */
export async function convert(upgrade: Upgrade, limit?: AbortSignal): Promise<void> {
  const { job, supervisor } = upgrade;
  const primary = await requireState(upgrade, job.layout.primary);
  if (primary.decision === 'rollback') throw outOfOrder('the upgrade has been rolled back');
  if (!primary.prepared) throw outOfOrder('the preparation of the upgrade is incomplete');
  if (primary.verified) return;
  // All nodes are fenced before the new data is exposed, so the others are no longer needed then.
  const others = await allFinished(
    (primary.exposed ? job.layout.replicas : replicaIds(upgrade)).map((id) => requireState(upgrade, id)),
  );
  if (others.some((node) => node.decision === 'rollback'))
    throw outOfOrder('the upgrade has been rolled back');
  const replicas = others.filter(({ id }) => job.layout.replicas.includes(id));
  const nodes = [primary, ...replicas];

  let systemId = primary.converted ?? '';
  if (!nodes.some((node) => node.exposed)) {
    limit?.throwIfAborted();
    const ctx = {
      ...upgrade.ctx,
      signal: AbortSignal.any([upgrade.ctx.signal, limit ?? upgrade.ctx.signal]),
    };
    const limited = (node: NodeState): NodeState => withSignal(node, ctx.signal);
    systemId = await convertPrimary({ ...upgrade, ctx }, limited(primary), others.map(limited));
    await convertReplicas(limited(primary), replicas.map(limited), systemId);
  }
  const major = parseInt(job.to, 10);
  const expose = ({ hostCtx }: NodeState, gate: string): Promise<string> =>
    changeHost(hostCtx, 'move the new data into place', { script: exposeScript, args: [systemId, gate] });
  // The primary is first, so that its state shows whether an unreachable replica can have been promoted.
  await expose(primary, gateSettings(major, primary.record.hasWorkers));
  await allFinished(replicas.map((node) => expose(node, '')));

  if (supervisor.logsInAtStart) {
    await changeHost(primary.hostCtx, 'start the new version', {
      script: tryStartScript,
      args: [],
      timeoutMs: 300_000,
    });
  } else {
    await startNewVersion(upgrade, { ...primary, converted: systemId });
    if (gateAdmitsReplicas(major)) await requireStreaming(upgrade, primary.record, job.layout.replicas);
  }
  await recordOnce(primary, 'verified', 'yes', 'none');
}

const withSignal = (node: NodeState, signal: AbortSignal): NodeState => ({
  ...node,
  hostCtx: { ...node.hostCtx, ctx: { ...node.hostCtx.ctx, signal } },
});

/**
 * Runs pg_upgrade, and returns the new system identifier. In the meantime, the replicas are fenced, and the services
 * are switched to the new version, whose data directories are still without data.
 */
async function convertPrimary(
  upgrade: Upgrade,
  primary: NodeState,
  others: readonly NodeState[],
): Promise<string> {
  const { deps, job, supervisor, ctx } = upgrade;
  const nodes = [primary.id, ...job.layout.replicas];
  const switchSupervisor = (systemId = '') =>
    supervisor.switchTo(job, { version: 'new', nodes, systemId }, ctx);
  const checkpoint = await fencePrimary(upgrade, primary);

  const failure = new AbortController();
  const cancelable = withSignal(primary, AbortSignal.any([ctx.signal, failure.signal]));
  const args = [String(nodes.length > 1), String(job.jobs ?? '')];
  const upgrading = runUpgradeJob(cancelable, 'run pg_upgrade', upgradeScript, ...args);
  const switchServices = async () => {
    try {
      await fenceReplicas(upgrade, primary, others, checkpoint);
      await allFinished(nodes.map(async (id) => switchToNew(await locateNode(deps, job, id, ctx))));
      await switchSupervisor(primary.initialized);
    } catch (error) {
      // A retry can still use the result of pg_upgrade, but a rollback must not wait for it.
      if (!isHostUnreachable(error)) failure.abort(error);
      throw error;
    }
  };
  await allFinished<unknown>([upgrading, switchServices()]);
  const systemId = await upgrading;
  // After an interruption, `initdb` has assigned another identifier.
  if (systemId !== primary.initialized) await switchSupervisor(systemId);
  return systemId;
}

/** Starts the converted nodes, verifies their system identifier, and recreates their slots. */
export async function startNewVersion(
  upgrade: Upgrade,
  { record, converted: systemId = '' }: NodeState,
): Promise<void> {
  const { job, supervisor, ctx } = upgrade;
  const { primary, replicas } = job.layout;
  await supervisor.start(job, { primary, replicas }, 'new', ctx);
  // A supervisor that logs in maintains the slots of the replicas itself.
  const nodes = supervisor.logsInAtStart ? [primary] : [primary, ...replicas];
  await allFinished(nodes.map((id) => recreateSlots(upgrade, record, { id, systemId, owner: id }, nodes)));
}
