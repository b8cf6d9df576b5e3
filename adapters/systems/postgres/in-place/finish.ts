import { RollgateError } from '../../../../core/index.js';
import type { FollowUp } from '../../../../core/ports/consumers.js';
import { changeHost, runForLines } from '../clone/host-context.js';
import { queryPrimary } from '../clone/members.js';
import { requireIdentity } from '../upgrade/switchover/control-file.js';
import { discardHost, locateNode, refreshUnits, startAtBoot } from './host/index.js';
import { open } from './open.js';
import { rebuildNodes } from './rebuild.js';
import { analyzeDuring } from './refresh.js';
import { rollBack, withdraw } from './roll-back.js';
import {
  allFinished,
  hostOf,
  isHostUnreachable,
  nodeIds,
  onAvailable,
  outOfOrder,
  readState,
  readStates,
  recordOnce,
  replicaIds,
  requireState,
  runUpgradeJob,
  scriptNamed,
  type Upgrade,
} from './state.js';
import type { Version } from './supervisor.js';
import { adoptFailover, permitFailover, resumeFailover } from './takeover.js';

const removeOldScript = scriptNamed('remove-old');
const removeNewScript = `${scriptNamed('build')}\nrequire_decision rollback; remove_build`;
const retainedScript = scriptNamed('retained');
const releaseScript = scriptNamed('release');

export async function restoreRedundancy(upgrade: Upgrade): Promise<void> {
  const { deps, job, ctx } = upgrade;
  const { layout } = job;
  const primary = await requireState(upgrade, layout.primary).catch(async (error: unknown) => {
    if (isHostUnreachable(error)) await permitFailover(upgrade);
    throw error;
  });
  if ((await adoptFailover(upgrade, primary)).decision !== 'open')
    throw outOfOrder('the new version has not been opened');
  if (primary.finished) return;
  // This restarts the servers if a host has rebooted.
  await open(upgrade);
  const converted = [layout.primary, ...layout.replicas];
  await allFinished(converted.map(async (id) => startAtBoot(await locateNode(deps, job, id, ctx), 'new')));
  await resumeFailover(upgrade, 'new', [primary]);
  const spares = layout.spare === undefined ? [] : [layout.spare];
  await onAvailable(upgrade, spares, async (id) => refreshUnits(await locateNode(deps, job, id, ctx)));
  const others = nodeIds(upgrade).filter((id) => !converted.includes(id) && id !== layout.spare);
  const [running, pending] = [await readStates(upgrade, converted), await readStates(upgrade, others)];
  await analyzeDuring(upgrade, () => rebuildNodes(upgrade, 'new', running, pending));
}

export async function finalize(upgrade: Upgrade): Promise<FollowUp[]> {
  const { deps, job, clusters } = upgrade;
  const primary = await readState(hostOf(upgrade, job.layout.primary));
  if (!primary) return retainedFiles(upgrade);
  if (primary.decision !== 'open' || !primary.resumed)
    throw outOfOrder('the new version is not in service yet');
  if (!primary.finished) {
    const { node: id, identity } = await queryPrimary(deps.sessions, clusters.new);
    requireIdentity(
      clusters.new,
      { id, identity },
      { identity: primary.converted ?? '', source: 'the upgraded cluster' },
    );
    const nodes = await readStates(upgrade);
    // Deleting first frees the disk space for the spare's base backup.
    await allFinished(
      nodes.map((node) => runUpgradeJob(node, 'remove the old data', removeOldScript, node.record.suffix)),
    );
    const running = nodes.filter((node) => node.exposed ?? node.rebuilt);
    await rebuildNodes(
      upgrade,
      'new',
      running,
      nodes.filter((node) => !running.includes(node)),
    );
    await recordOnce(primary, 'finished', 'yes');
  }
  await releaseHosts(upgrade, 'new');
  return retainedFiles(upgrade);
}

export async function discard(upgrade: Upgrade): Promise<FollowUp[]> {
  const { job } = upgrade;
  // All hosts must be reachable now. Repeating the rollback restores the nodes that it had to skip.
  const prepared = await readStates(upgrade);
  if ((await rollBack(upgrade)).kind === 'opened')
    throw new RollgateError(
      'SYSTEM_REFUSED',
      'cannot discard the new version, because clients may have written to it',
      'Start the upgrade again to finish it.',
    );
  const primary = prepared.find(({ id }) => id === job.layout.primary);
  if (!primary?.finished) {
    const nodes = await allFinished(prepared.map(({ id }) => withdraw(upgrade, id)));
    if (primary) await resumeFailover(upgrade, 'old', [primary]);
    await allFinished(nodes.map((node) => runUpgradeJob(node, 'remove the new data', removeNewScript)));
    if (primary?.fenced !== undefined)
      await rebuildNodes(
        upgrade,
        'old',
        nodes.filter((node) => !node.moved),
        nodes.filter((node) => node.moved),
      );
    if (primary) await recordOnce(primary, 'finished', 'yes');
  }
  await releaseHosts(upgrade, 'old');
  return retainedFiles(upgrade);
}

/** The primary's state is removed last, because it has the decision. */
async function releaseHosts(upgrade: Upgrade, version: Version): Promise<void> {
  const { deps, job, ctx } = upgrade;
  const release = async (id: string) => {
    const hostCtx = hostOf(upgrade, id);
    if (version === 'old') await discardHost(await locateNode(deps, job, id, ctx));
    const args = [version, (await readState(hostCtx))?.record.suffix ?? ''];
    await changeHost(hostCtx, 'remove the state of the upgrade', { script: releaseScript, args });
  };
  await allFinished(replicaIds(upgrade).map(release));
  await release(job.layout.primary);
}

/** Searches the hosts, so that a repeated call has the same result. */
async function retainedFiles(upgrade: Upgrade): Promise<FollowUp[]> {
  const tasks = nodeIds(upgrade).map(async (id) => {
    const hostCtx = hostOf(upgrade, id);
    const list = { script: retainedScript, args: [hostCtx.dataDir] };
    const paths = await runForLines(hostCtx, 'list the retained files', list);
    const what = `Files that the upgrade did not delete remain on ${id} in ${paths.join(', ')}`;
    return paths.length === 0
      ? []
      : [{ what, command: 'review them, and delete those that you do not need' }];
  });
  return (await allFinished(tasks)).flat();
}
