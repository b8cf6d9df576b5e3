import { RollgateError } from '../../../core/index.js';
import { changeHost } from '../clone/host-context.js';
import { queryPrimary } from '../clone/members.js';
import { requireIdentity } from '../upgrade/switchover/control-file.js';
import { discardHost, locateNode, startAtBoot } from './host/index.js';
import { open } from './open.js';
import { rebuildNodes } from './rebuild.js';
import { rollBack, withdraw } from './roll-back.js';
import {
  allFinished,
  hostOf,
  nodeIds,
  type NodeState,
  outOfOrder,
  readState,
  recordOnce,
  requireState,
  runUpgradeJob,
  scriptNamed,
  type Upgrade,
} from './state.js';
import type { Version } from './supervisor.js';

/* The steps of an in-place upgrade after clients have resumed on either version. */

const removeOldScript = scriptNamed('remove-old');
const removeNewScript = `${scriptNamed('build')}\nrequire_decision rollback; remove_build`;
const releaseScript = scriptNamed('release');

const readStates = async (upgrade: Upgrade, ids = nodeIds(upgrade)): Promise<NodeState[]> =>
  (await allFinished(ids.map((id) => readState(hostOf(upgrade, id))))).filter((node) => node !== undefined);

export async function restoreRedundancy(upgrade: Upgrade): Promise<void> {
  const { deps, job, supervisor, ctx } = upgrade;
  const { layout } = job;
  const primary = await requireState(upgrade, layout.primary);
  if (primary.decision !== 'open') throw outOfOrder('the new version has not been opened');
  if (primary.finished) return;
  // This restarts the servers if a host has rebooted.
  await open(upgrade);
  const converted = [layout.primary, ...layout.replicas];
  await allFinished(converted.map(async (id) => startAtBoot(await locateNode(deps, job, id, ctx), 'new')));

  await recordOnce(primary, 'resumed', 'yes');
  await supervisor.resumeFailover(job, 'new', ctx);
  const others = nodeIds(upgrade).filter((id) => !converted.includes(id) && id !== layout.spare);
  await rebuildNodes(upgrade, 'new', await readStates(upgrade, converted), await readStates(upgrade, others));
}

export async function finalize(upgrade: Upgrade): Promise<void> {
  const { deps, job, clusters } = upgrade;
  const primary = await readState(hostOf(upgrade, job.layout.primary));
  if (!primary) return;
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
}

export async function discard(upgrade: Upgrade): Promise<void> {
  const { job, supervisor, ctx } = upgrade;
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
    if (primary) await recordOnce(primary, 'resumed', 'yes');
    await supervisor.resumeFailover(job, 'old', ctx);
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
}

/** The primary's state is removed last, because it has the decision. */
async function releaseHosts(upgrade: Upgrade, version: Version): Promise<void> {
  const { deps, job, ctx } = upgrade;
  const release = async (id: string) => {
    const hostCtx = hostOf(upgrade, id);
    if (version === 'old') await discardHost(await locateNode(deps, job, id, ctx));
    const args = [version, (await readState(hostCtx))?.record.suffix ?? ''];
    const kept = await changeHost(hostCtx, 'remove the state of the upgrade', {
      script: releaseScript,
      args,
    });
    if (kept !== '') ctx.warn?.(`Kept files of the old version in ${kept} on ${id}`);
  };
  await allFinished(
    nodeIds(upgrade)
      .filter((id) => id !== job.layout.primary)
      .map(release),
  );
  await release(job.layout.primary);
}
