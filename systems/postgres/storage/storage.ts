import { type ClusterSpec, type Position, RollgateError } from '../../../core/index.js';
import type { StorageFacet, WhichStorage } from '../../../core/ports/storage.js';
import type { WantedStorage } from '../../../core/spec.js';
import { poll, waitUntil } from '../../../util/poll.js';
import { acceptsConnections } from '../clone/members.js';
import { acceptsAnyStandby } from '../clone/settings.js';
import { dropSlot, retainsWal } from '../clone/slot.js';
import { shadowName } from '../server/objects.js';
import { parseLsn } from '../server/primary.js';
import { finds, scalar } from '../server/query.js';
import { limitSlots, removeSlotLimit } from '../server/slot-limit.js';
import { ensureSlot } from '../upgrade/carry-slots.js';
import {
  checksumsOf,
  directoryOf,
  readDisks,
  type Site,
  siteOf,
  type StorageDependencies,
  wantedOf,
} from './disks.js';
import { inspect } from './inspect.js';
import { letGo, readNode } from './read-node.js';
import { factsOf, logIn, type ServerFacts, shadowSettings } from './shadow.js';
import { compareSums, keepSums } from './sums.js';
import { wire } from './wire.js';

/**
 * Another directory, checksums or both, by a base backup of the node itself that a second server keeps current.
 * @param isStrict whether the manager of a cluster may let any replica confirm commits, whatever the settings say now
 */
export function createStorage(
  deps: StorageDependencies,
  isStrict: (cluster: ClusterSpec) => Promise<boolean>,
): StorageFacet {
  const wouldCount = async ({ cluster }: Site, facts: ServerFacts): Promise<boolean> =>
    acceptsAnyStandby(facts.settings) || isStrict(cluster);
  const shadowOf = async (site: Site, until?: Position): Promise<string[]> => {
    const facts = await replicaFacts(site);
    // A promotion begins a new timeline, so a shadow that stays on this one never confirms a commit of its node.
    const timeline = (await wouldCount(site, facts)) ? await timelineOf(site) : 'latest';
    return shadowSettings(facts, { connection: await connectionOf(site, facts), timeline, until });
  };
  const feed = async (site: Site): Promise<void> => {
    const shadow = await shadowOf(site);
    await retainWal(deps, site);
    await site.job('feed', [(await factsOf(site)).replayed ?? '', ...shadow]);
    if (await waitUntil(() => site.on((client) => finds(client, activeSlot)), soon, site.ctx)) return;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `the temporary standby on the inactive storage of ${site.node} is not streaming`,
      `Check ${site.data}.rollgate-storage/log on ${site.node}, then retry.`,
    );
  };
  return {
    inspect: async (cluster, nodes, ctx) =>
      inspect(deps, cluster, { nodes, isStrict: await isStrict(cluster) }, ctx),
    look: async (cluster, { node, to }, ctx) => (await readDisks(siteOf(deps, cluster, node, ctx), to)).view,
    wire: async (cluster, node, ctx) => wire(await answering(siteOf(deps, cluster, node, ctx))),
    export: (cluster, { node, to }, ctx) => exportNode(deps, siteOf(deps, cluster, node, ctx), to),
    async make(cluster, { node, to }, at, ctx) {
      const site = siteOf(deps, cluster, node, ctx);
      await site.job('make', [at.text, checksumsOf(to), ...(await shadowOf(site, at))]);
    },
    async compare(cluster, { node }, at, ctx) {
      const site = siteOf(deps, cluster, node, ctx);
      if (at) return compareSums(site, at, await shadowOf(site, at));
      await replicaFacts(site);
      const { position, why } = await takeSums(site);
      const found =
        why === undefined
          ? await compareSums(site, position, await shadowOf(site, position))
          : ({ verdict: 'unknown', position, observed: why } as const);
      await feed(site);
      return found;
    },
    async feed(cluster, { node, to }, ctx) {
      const site = siteOf(deps, cluster, node, ctx);
      // A run that takes over may find a node leading that was cut over. Its slot keeps the log, and a way back moves the primary first.
      const { isCutOver } = await readDisks(site, to);
      if (isCutOver && !(await factsOf(await answering(site))).isReplica) {
        if (await retainsWal(site, shadowName)) return;
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `${node} no longer retains the WAL needed to bring its old storage up to date, because replication slot ${shadowName} was dropped or invalidated`,
          'Switch over to another node, then retry.',
        );
      }
      await feed(site);
      // Switchovers follow, and at the end of its timeline it would connect again and again. The slot keeps the log for it.
      if ((await wouldCount(site, await factsOf(site))) && isCutOver) await site.job('rest', []);
    },
    async cutOver(cluster, { node, to }, use, ctx) {
      const site = siteOf(deps, cluster, node, ctx);
      if ((await readDisks(site, to)).view.hasOther) await site.job('cut-over', [use]);
      const { serves, name } = (await readDisks(site, to)).view;
      if (serves === use) return;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `${node} has no ${use} storage to switch to (current storage: ${name})`,
        'Start a new storage change with the settings that you want the node to have.',
      );
    },
    async drop(cluster, { node, to }, which, ctx) {
      const site = siteOf(deps, cluster, node, ctx);
      const { serves, hasOther } = (await readDisks(site, to)).view;
      if (serves === which) throw inUse(node, which);
      if (hasOther) await drop(site, which);
    },
  };
}

const activeSlot = `SELECT FROM pg_replication_slots WHERE slot_name = '${shadowName}' AND active`;
const soon = { timeoutMs: 60_000, pollMs: 100 };

const inUse = (node: string, which: WhichStorage): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `${node} is currently running on its ${which} storage`,
    'Nothing was changed. Run the plan again.',
  );

/** A node that has just been started lets nobody in before it has replayed its log. Whoever asks next says why it does not. */
async function answering(site: Site): Promise<Site> {
  await waitUntil(() => acceptsConnections(site), soon, site.ctx);
  return site;
}

async function replicaFacts(site: Site): Promise<ServerFacts> {
  const facts = await factsOf(await answering(site));
  if (facts.isReplica) return facts;
  throw new RollgateError(
    'PRIMARY_MOVED',
    `cannot change the storage of ${site.node} while it is the primary`,
    'Retry. rollgate will switch over to another node first.',
  );
}

async function timelineOf(site: Site): Promise<string> {
  const statement = "SELECT received_tli::text FROM pg_stat_wal_receiver WHERE status = 'streaming'";
  const received = () => site.on((client) => scalar<string>(client, statement));
  return (await poll(received, (timeline) => timeline !== undefined, soon, site.ctx)) ?? 'current';
}

async function connectionOf(site: Site, facts: ServerFacts): Promise<string> {
  const connection = await logIn(site, facts, 'keep');
  if (typeof connection === 'string') return connection;
  throw connection;
}

/** Unlike `reserveSlot`, this keeps an invalidated slot, which shows that the inactive storage cannot catch up. */
async function retainWal({ host }: StorageDependencies, site: Site): Promise<void> {
  await site.on((client) => ensureSlot(client, shadowName));
  await limitSlots(host, site, site.ctx);
}

/** The export is the base backup, the log from there on, which the slot keeps, and the sums at its position. */
async function exportNode(deps: StorageDependencies, site: Site, to: WantedStorage): Promise<Position> {
  const { view, run, wanted, position } = await readDisks(site, to);
  if (view.serves === 'new') throw inUse(site.node, 'new');
  const isBegun = run === site.ctx.runId && wanted === wantedOf(to);
  if (isBegun && position !== '') return parseLsn(position);
  const facts = await replicaFacts(site);
  if (!isBegun) {
    if (view.hasOther) await drop(site, 'new');
    await site.change('begin', [
      directoryOf(to),
      wantedOf(to),
      site.ctx.runId,
      facts.settings['config_file'] ?? '',
    ]);
  }
  await retainWal(deps, site);
  await site.job('copy', [await connectionOf(site, facts), shadowName]);
  const taken = await takeSums(site);
  if (taken.why === undefined) return taken.position;
  throw new RollgateError('SYSTEM_REFUSED', taken.why, 'Retry after the conflicting activity has finished.');
}

/** The shadow rests first: it cannot go back to a position that it has passed. */
async function takeSums(site: Site): Promise<{ readonly position: Position; readonly why?: string }> {
  const [least = ''] = await site.job('rest', []);
  const reading = await readNode(site, parseLsn(least));
  const { position } = reading;
  if (reading.kind === 'unread')
    return { position, why: `could not read a consistent snapshot of ${site.node}: ${reading.why}` };
  await keepSums(site, position, reading.sums);
  return { position };
}

async function drop(site: Site, which: WhichStorage): Promise<void> {
  await site.job('drop', [which]);
  await answering(site);
  if (which === 'new') await site.on((client) => letGo(site, client));
  await dropSlot(site, shadowName, shadowName, site.ctx);
  await site.on(removeSlotLimit);
  await site.change('forget', []);
}
