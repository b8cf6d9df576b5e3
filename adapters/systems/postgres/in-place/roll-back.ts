import type { NodeId } from '../../../../core/index.js';
import type { InPlaceFacet } from '../../../../core/ports/in-place.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import { changeHost } from '../clone/host-context.js';
import { locatePrimary } from '../server/primary.js';
import { majorVersion } from '../server/query.js';
import { repoint } from '../upgrade/replica.js';
import { locateNode, switchToOld } from './host/index.js';
import { findPromoted, observeReplicas, promotedDuringRollback } from './promotion.js';
import { becomesStreaming, recreateSlots, relaxedRule, writeRule } from './replication.js';
import {
  hostOf,
  isHostUnreachable,
  type NodeState,
  onAvailable,
  outOfOrder,
  readState,
  recordOnce,
  replicaIds,
  requireState,
  runUpgradeJob,
  scriptNamed,
  type Upgrade,
} from './state.js';
import {
  abandonBeforeFence,
  adoptFailover,
  permitFailover,
  readSpare,
  requestTakeover,
  resumeFailover,
  vetoTakeover,
} from './takeover.js';

const decideScript = scriptNamed('decide-rollback');
const withdrawScript = scriptNamed('withdraw');
const unfenceScript = scriptNamed('unfence');

/** A host counts as lost only after it has had time to reboot. */
const hostLostAfterMs = 45_000;

type Outcome = Awaited<ReturnType<InPlaceFacet['rollBack']>>;

/**
 * Makes the old version accept writes again: on the primary if its files are intact, and otherwise on the spare. A
 * replica that fails does not delay this, and is left to `discard`.
 */
export async function rollBack(upgrade: Upgrade): Promise<Outcome> {
  const { layout } = upgrade.job;
  const primary = await reachPrimary(upgrade);
  if (primary === undefined) return observeOutcome(upgrade);
  if (primary !== 'lost') {
    if (!(await decideRollback(upgrade, await adoptFailover(upgrade, primary)))) return { kind: 'opened' };
    if (!primary.prepared || primary.resumed) {
      // While failover is suspended, a supervisor does not restart a primary that has crashed.
      await resumeFailover(upgrade, 'old', [primary]);
      return observeOutcome(upgrade);
    }
  }

  // The replicas stop first. With `archive_mode = always`, they would archive the new primary's last WAL segment.
  const others = await onAvailable(upgrade, replicaIds(upgrade), (id) => withdraw(upgrade, id));
  const diverged = others.find((node) => node['promoted-new']);
  if (diverged) throw promotedDuringRollback(upgrade, diverged.id);
  const survivor = await selectSurvivor(
    upgrade,
    primary === 'lost' ? undefined : await withdraw(upgrade, layout.primary),
  );
  const intact = others.filter(({ id, withdrawn }) => id !== survivor.id && withdrawn === 'intact');
  // An operator or the supervisor may have promoted a node that is not fenced.
  const unfenced = intact.filter((node) => !node.moved).map(({ id }) => id);
  const promoted = findPromoted(await observeReplicas(upgrade, unfenced), 'old');
  if (promoted !== undefined) return { kind: 'restored', primary: promoted };

  await unfence(survivor);
  const replicas = await onAvailable(upgrade, intact, unfence);
  const standbys = await startOldVersion(upgrade, survivor, replicas);
  // If the primary never stopped, its commits wait for the same standbys as before the run.
  const rule =
    survivor.fenced === undefined ? undefined : relaxedRule(survivor.record, survivor.id, standbys);
  if (rule !== undefined) {
    await recordOnce(survivor, 'relaxed-old', 'yes');
    await writeRule(upgrade, upgrade.clusters.old, survivor.id, rule);
  }
  return others.some((node) => node.resumed)
    ? observeOutcome(upgrade)
    : { kind: 'restored', primary: survivor.id };
}

/**
 * Returns the primary's state, `lost` if its host is unreachable and the spare may take over, or `undefined` if the
 * upgrade does not control the servers.
 */
async function reachPrimary(upgrade: Upgrade): Promise<NodeState | undefined | 'lost'> {
  const { job, ctx } = upgrade;
  const deadline = performance.now() + hostLostAfterMs - (ctx.spentMs ?? 0);
  for (;;) {
    try {
      return await readState(hostOf(upgrade, job.layout.primary));
    } catch (error) {
      if (!isHostUnreachable(error)) throw error;
      const spare = await readSpare(upgrade);
      if (!spare?.promoted && (await permitFailover(upgrade))) return undefined;
      if (!spare?.proven) {
        if (await abandonBeforeFence(upgrade)) return undefined;
        throw error;
      }
      if (spare.promoted) return 'lost';
      if (performance.now() >= deadline) {
        if (await requestTakeover(upgrade)) return 'lost';
        throw error;
      }
    }
    ctx.heartbeat();
    await sleep(1000, ctx.signal);
  }
}

/**
 * Records the rollback, or returns false if it is too late. Once the new version has run on linked files, only the
 * spare has the old data. Without the spare, the new version is the only copy, and must not be given up.
 */
async function decideRollback(upgrade: Upgrade, primary: NodeState): Promise<boolean> {
  const { job, ctx } = upgrade;
  const decide = async (isOnlyCopy: boolean) => {
    const script = { script: decideScript, args: [String(isOnlyCopy)] };
    return (await changeHost(primary.hostCtx, 'record the rollback', script)).trim() === 'rollback';
  };
  if (await decide(job.layout.mode === 'link')) return true;
  if (primary.decision === 'open' || job.layout.spare === undefined) return false;
  const hasSpare = () =>
    readSpare(upgrade).then(
      (spare) => Boolean(spare?.moved ?? spare?.promoted),
      (error: unknown) => {
        if (isHostUnreachable(error)) return false;
        throw error;
      },
    );
  const options = { timeoutMs: hostLostAfterMs - (ctx.spentMs ?? 0), pollMs: 1000 };
  return (await waitUntil(hasSpare, options, ctx)) && decide(false);
}

/** Reports the running primary while the upgrade does not control the servers. */
async function observeOutcome({ deps, job }: Upgrade): Promise<Outcome> {
  const primary = await locatePrimary(deps.sessions, job.cluster);
  const isUpgraded = (await primary.withClient(majorVersion)) >= parseInt(job.to, 10);
  return isUpgraded ? { kind: 'opened' } : { kind: 'restored', primary: primary.node };
}

/**
 * Takes the new version out of service on a node, and switches the service back. The old data remains fenced. A
 * promoted replica is left as it is.
 */
export async function withdraw(upgrade: Upgrade, id: NodeId): Promise<NodeState> {
  const { deps, job, supervisor, ctx } = upgrade;
  const node = await recordOnce({ hostCtx: hostOf(upgrade, id) }, 'decision', 'rollback');
  if (node.unfenced ?? node.emptied ?? node['promoted-new']) return node;
  if (node.withdrawn === undefined) {
    if (node.exposed) await supervisor.stop(job, id, 'new', ctx);
    await runUpgradeJob(node, 'stop the conversion', withdrawScript);
  }
  await switchToOld(await locateNode(deps, job, id, ctx));
  return requireState(upgrade, id);
}

async function selectSurvivor(upgrade: Upgrade, primary: NodeState | undefined): Promise<NodeState> {
  if (primary?.withdrawn === 'intact' && (primary.unfenced ?? (await vetoTakeover(upgrade, primary))))
    return primary;
  const spare = await readSpare(upgrade);
  if (!spare?.proven) throw outOfOrder('no node has a usable copy of the old data');
  return recordOnce(await withdraw(upgrade, spare.id), 'promoted', 'yes');
}

async function unfence({ id, hostCtx }: NodeState): Promise<NodeId> {
  const warnings = await changeHost(hostCtx, 'move the old data back', { script: unfenceScript, args: [] });
  if (warnings.trim() !== '') hostCtx.ctx.warn?.(`${id}: ${warnings.trim()}`);
  return id;
}

/** Starts the old version, and returns the replicas that stream directly from its primary. */
async function startOldVersion(
  upgrade: Upgrade,
  survivor: NodeState,
  replicas: readonly NodeId[],
): Promise<NodeId[]> {
  const { deps, job, supervisor, ctx } = upgrade;
  const { id: primary, record, promoted } = survivor;
  const { oldSystemId: systemId, layout } = record;
  const start = (ids: readonly NodeId[]) => supervisor.start(job, { primary, replicas: ids }, 'old', ctx);
  if (survivor.fenced !== undefined)
    await supervisor.switchTo(job, { version: 'old', nodes: [primary, ...replicas], systemId }, ctx);
  // A supervisor that logs in connects the replicas itself.
  const connectsReplicas = !supervisor.logsInAtStart;
  await start(connectsReplicas ? [] : replicas);
  if (promoted && connectsReplicas)
    await recreateSlots(upgrade, record, { id: primary, systemId, owner: layout.primary }, []);

  const standbys = await onAvailable(upgrade, replicas, async (id) => {
    if (connectsReplicas) await start([id]);
    if (replicas.includes(record.nodes[id]?.upstream ?? primary)) return [];
    if (promoted && connectsReplicas)
      await deps.sessions.withClient(job.cluster, primary, (client) =>
        repoint(deps.sessions, job.cluster, id, { id: primary, client }),
      );
    return (await becomesStreaming(upgrade, id, primary)) ? [id] : [];
  });
  return standbys.flat();
}
