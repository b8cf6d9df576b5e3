import { type EffectContext, findNode, nodeSpec, type Position, valueOf } from '../core/index.js';
import type { ChangingNode, StorageComparison, StorageFacet, WhichStorage } from '../core/ports/storage.js';
import { waitUntil } from '../util/poll.js';
import { type Check, fails, type Finding, holds, notOffered } from './check.js';
import { type Trial, Unfit } from './trial.js';

export const storage: Check = {
  name: 'storage',
  claim: 'a node can switch to another storage engine and back, and both engines receive every write',
  breaks: 'switches a replica to another storage engine and back, with restarts',
  async run(trial) {
    const { system, cluster, ctx } = trial;
    const facet = system.storage;
    const none = notOffered('no other storage engine is available');
    // What offers none needs no replica to spare.
    const offers = await Promise.all(cluster.nodes.map(async ({ id }) => facet?.another?.(cluster, id, ctx)));
    if (!facet || offers.every((offer) => offer === undefined)) return none;
    const node = (await trial.whole()).spare();
    const to = await facet.another?.(cluster, node, ctx);
    if (!to) return none;
    const of = { node, to };
    const { obstacles, stopsNode } = await facet.inspect(cluster, [of], ctx);
    if (obstacles[0]) return fails(obstacles[0].message, obstacles[0].remedy);
    // It may be somebody's way back.
    if ((await facet.look(cluster, of, ctx)).hasOther)
      throw new Unfit(
        `${node} has an unfinished storage change`,
        'Finalize or roll back the storage change first.',
      );
    trial.announce(`Switching ${node} to another storage engine and back`);
    return thereAndBack({ trial, facet, of, stopsNode });
  },
};

interface Change {
  readonly trial: Trial;
  readonly facet: StorageFacet;
  readonly of: ChangingNode;
  readonly stopsNode: boolean;
}

async function thereAndBack(change: Change): Promise<Finding> {
  const { trial, facet, of } = change;
  const { cluster, ctx } = trial;
  const { node } = of;
  const wire = await facet.wire(cluster, node, ctx);
  trial.undoLater(`restore the original storage of ${node}`, (by) => goBack(change, by));
  // As after a crash that has kept the answer from a run.
  await facet.export(cluster, of, ctx);
  const at = await facet.export(cluster, of, ctx);
  await write(change);
  await facet.make(cluster, of, at, ctx);
  const made = await facet.compare(cluster, of, at, ctx);
  if (made.verdict !== 'pass')
    return fails(
      `the storage comparison failed after the import: ${made.observed}`,
      'Make "digest" cover the data as of the requested log entry and ignore later writes.',
    );
  const later = await facet.compare(cluster, of, await write(change), ctx);
  if (later.verdict === 'pass') {
    return fails(
      `the digest of the new storage includes a write made after the export, although dual writes ("feed") had not been started: ${later.observed}`,
      'Compute each digest from all keys and values that the requested engine has on disk.',
    );
  }

  await facet.feed(cluster, of, ctx);
  const unfed = await whyNotFed(
    change,
    made,
    'the storage comparison failed after "feed" started dual writes',
  );
  if (unfed) return unfed;

  await cutOver(change, 'new', ctx);
  await trial.whole();
  await facet.feed(cluster, of, ctx);
  await stop(change, ctx);
  await start(change, ctx);
  await trial.whole();
  const forgotten = await whyNotFed(
    change,
    made,
    'the storage comparison failed after a restart on the new storage',
  );
  if (forgotten) return forgotten;
  const now = await facet.wire(cluster, node, ctx);
  if (now !== wire)
    return fails(
      `the "wire" response for ${node} changed from "${wire}" to "${now}"`,
      'Make the "wire" response (node identity and peer protocols) independent of the storage engine and stable across restarts.',
    );

  const { name } = await facet.look(cluster, of, ctx);
  await goBack(change, ctx);
  await trial.whole();
  return holds(
    `${node} switched to ${name} and back; both engines had identical data in all three comparisons`,
  );
}

async function whyNotFed(
  change: Change,
  made: StorageComparison,
  when: string,
): Promise<Finding | undefined> {
  const { trial, facet, of } = change;
  await write(change);
  const { verdict, observed, digest } = await facet.compare(trial.cluster, of, undefined, trial.ctx);
  if (verdict !== 'pass')
    return fails(
      `${when}: ${observed}`,
      'Make the service apply every write to the inactive storage as well, even after a restart.',
    );
  if (digest === undefined || digest !== made.digest) return undefined;
  return fails(
    `the digest ${digest} did not change after a write`,
    'Compute the digest from all keys and values in the storage engine.',
  );
}

/** One write. @returns a position of the node at which it has it. @throws Unfit */
async function write({ trial, of }: Change): Promise<Position> {
  await trial.write();
  const { group } = await trial.whole();
  const end = Math.max(...group.nodes.map((n) => valueOf(n.position)?.offset ?? 0));
  let reached: Position | undefined;
  await trial.until((view) => {
    const node = findNode(view, of.node);
    const position = node && valueOf(node.position);
    if (position && position.offset >= end) reached = position;
    return reached !== undefined;
  });
  if (reached) return reached;
  throw new Unfit(
    `a test write was not replicated to ${of.node}`,
    "Check the node's replication status, then run the test again.",
  );
}

function stop({ trial: { cluster, system, host, patience }, of }: Change, by: EffectContext): Promise<void> {
  const spec = nodeSpec(cluster, of.node);
  const limits = { timeoutMs: patience.recovery, pollMs: patience.poll };
  return host(spec).lifecycle.stop(system.launch(cluster, of.node), limits, by);
}

/** Returns when the node answers. @throws Unfit */
async function start({ trial, of }: Change, by: EffectContext): Promise<void> {
  const { cluster, system, patience } = trial;
  await trial.bringBack(of.node, by);
  const answers = async (): Promise<boolean> =>
    findNode(await system.observe(cluster, by), of.node)?.role.kind === 'known';
  if (!(await waitUntil(answers, { timeoutMs: patience.recovery, pollMs: patience.poll }, by)))
    throw new Unfit(`${of.node} was started but does not respond`, "Check the node's server log.");
}

async function cutOver(change: Change, use: WhichStorage, by: EffectContext): Promise<void> {
  const { trial, facet, of, stopsNode } = change;
  try {
    if (stopsNode) await stop(change, by);
    await facet.cutOver(trial.cluster, of, use, by);
  } finally {
    await start(change, by);
  }
}

/** From wherever it stands. */
async function goBack(change: Change, by: EffectContext): Promise<void> {
  const { trial, facet, of } = change;
  const { cluster } = trial;
  if (!change.stopsNode) await start(change, by);
  const { serves } = await facet.look(cluster, of, by);
  if (serves === 'new') await facet.feed(cluster, of, by);
  if (serves !== 'old') await cutOver(change, 'old', by);
  await facet.drop(cluster, of, 'new', by);
}
