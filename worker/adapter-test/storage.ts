import { type EffectContext, findNode, nodeSpec, type Position, valueOf } from '../../core/index.js';
import { waitUntil } from '../../systems/wait.js';
import type {
  ChangingNode,
  StorageComparison,
  StorageFacet,
  WhichStorage,
} from '../../core/ports/storage.js';
import { type Check, fails, type Finding, holds, notOffered, Unfit } from './check.js';
import type { Trial } from './trial.js';

export const storage: Check = {
  name: 'storage',
  claim: 'a node changes its storage and back, and both get every write meanwhile',
  breaks: 'a replica gets a second storage, is restarted on it, and goes back to its own',
  async run(trial) {
    const { system, cluster, ctx } = trial;
    const facet = system.storage;
    const none = notOffered('there is no other engine to try');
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
      throw new Unfit(`${node} has two storages`, 'End that change first: accept it, or roll it back.');
    trial.announce(`${node} gets a second storage, serves from it, and goes back`);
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
  trial.undoLater(`leave ${node} with its own storage alone`, (by) => goBack(change, by));
  // As after a crash that has kept the answer from a run.
  await facet.export(cluster, of, ctx);
  const at = await facet.export(cluster, of, ctx);
  await write(change);
  await facet.make(cluster, of, at, ctx);
  const made = await facet.compare(cluster, of, at, ctx);
  if (made.verdict !== 'pass')
    return fails(
      `at the export: ${made.observed}`,
      'Let both digests be of the entry that is asked for, whatever has come since.',
    );
  const later = await facet.compare(cluster, of, await write(change), ctx);
  if (later.verdict === 'pass') {
    return fails(
      `the new storage was not fed yet, and is said to have a write that came after the export: ${later.observed}`,
      'Make each digest of all that this one storage has on its disk, keys and values.',
    );
  }

  await facet.feed(cluster, of, ctx);
  const unfed = await whyNotFed(change, made, 'while the new storage is fed');
  if (unfed) return unfed;

  await cutOver(change, 'new', ctx);
  await trial.whole();
  await facet.feed(cluster, of, ctx);
  await stop(change, ctx);
  await start(change, ctx);
  await trial.whole();
  const forgotten = await whyNotFed(change, made, 'after a restart on the new storage');
  if (forgotten) return forgotten;
  const now = await facet.wire(cluster, node, ctx);
  if (now !== wire)
    return fails(
      `${node} said "${wire}" to its peers, and now "${now}"`,
      'Let it depend neither on the storage nor on the process.',
    );

  const { name } = await facet.look(cluster, of, ctx);
  await goBack(change, ctx);
  await trial.whole();
  return holds(`${node} went to ${name} and back; both storages were equal at three entries`);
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
      'Let the storage that does not serve get every write, also after a restart.',
    );
  if (digest === undefined || digest !== made.digest) return undefined;
  return fails(
    `the digest was ${digest} before a write, and is so after it`,
    'Make it of all that the storage holds, keys and values.',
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
  throw new Unfit(`a write does not reach ${of.node}`, 'Find out why, then try again.');
}

function stop({ trial: { cluster, system, host, patience }, of }: Change, by: EffectContext): Promise<void> {
  const spec = nodeSpec(cluster, of.node);
  const limits = { timeoutMs: patience.recovery, pollMs: patience.poll };
  return host(spec).stop(spec, system.launch(cluster, of.node), limits, by);
}

/** Returns when the node answers. @throws Unfit */
async function start({ trial, of }: Change, by: EffectContext): Promise<void> {
  const { cluster, system, patience } = trial;
  await trial.bringBack(of.node, by);
  const answers = async (): Promise<boolean> =>
    findNode(await system.observe(cluster, by), of.node)?.role.kind === 'known';
  if (!(await waitUntil(answers, { timeoutMs: patience.recovery, pollMs: patience.poll }, by)))
    throw new Unfit(`${of.node} was started, and does not answer`, 'Find the cause in its log.');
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
