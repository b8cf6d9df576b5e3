import { counted } from '../../../core/format.js';
import {
  type EffectContext,
  listed,
  messageOf,
  type MigrationView,
  type Obstacle,
  type Pair,
} from '../../../core/index.js';
import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { machineOf } from '../clone/machine.js';
import { askPrimary, type Member } from '../clone/members.js';
import { obstacleOf, sourceObstacles } from '../clone/prerequisites.js';
import { unmetMinimums } from '../clone/settings.js';
import { ruleOf } from '../growth/rule.js';
import { residueOf } from '../major/closing-down.js';
import { shortestWritePauseMs } from '../major/cutover/fence-time.js';
import { contentOf, databaseObstacle, fenceNotes, nothingMore, sourceQuestions } from '../major/inspect.js';
import { receiverNotes } from '../major/obstacles/durability.js';
import {
  askAll,
  type Look,
  namesInTheWay,
  placeOf,
  type Question,
  withLook,
} from '../major/obstacles/look.js';
import { goneFrom } from '../major/obstacles/old-source.js';
import { privileges, versions, walOfSource } from '../major/obstacles/server.js';
import { answeringNodes, isUnreachable } from '../server/primary.js';
import { scalar } from '../server/query.js';
import { isManaged, settingsOf } from '../server/sessions.js';
import { firstChoice } from './follow.js';
import { machineObstacles } from './machine-needs.js';
import { originOf } from './new-data.js';
import { lookAtSite, machinesOf, type Site, type StandbyDependencies } from './site.js';
import { slotsFor } from './slots.js';
import { notesOf } from './work.js';

/** The source is asked what every migration asks; in place of a destination there are machines. Nothing is changed. */
export const createInspect =
  (deps: StandbyDependencies): StandbyStart['inspect'] =>
  async (pair, ctx) => {
    const missing = await databaseObstacle(deps.sessions, 'source', pair.source);
    if (missing) return nothingMore([missing]);
    const view = await withLook(deps.sessions, 'source', pair.source, (source) =>
      inspect(deps, pair, source, ctx),
    );
    return { ...view, obstacles: view.obstacles.map((o) => deps.manager.inItsWords(pair, o)) };
  };

async function inspect(
  deps: StandbyDependencies,
  pair: Pair,
  source: Look,
  ctx: EffectContext,
): Promise<MigrationView> {
  if (!source.superuser) return nothingMore(privileges(source));
  const primary = await askPrimary(deps.sessions, pair.source);
  const { sites, marked, unfit } = await lookAtMachines(deps, pair, primary, ctx);
  const [site] = sites;
  const slots = primary.slots.filter((s) => slotsFor(pair.destination).includes(s.name));
  const view = {
    versions: { source: source.version, destination: site?.version ?? 'unknown' },
    residue: {
      source: [...(await residueOf(source.client)), ...slots.map((s) => `slot ${s.name}`)],
      destination: marked,
    },
  };
  if (!site || unfit.length > 0 || marked.length > 0) return { ...nothingMore(unfit), ...view };

  const [major = 0, minor = 0] = site.version.split('.').map((part) => parseInt(part, 10));
  // It will be a copy of the source, on another version.
  const destination: Look = {
    ...source,
    side: 'destination',
    cluster: pair.destination,
    node: site.machine.id,
    version: site.version,
    versionNumber: major * 10_000 + minor,
  };
  const first = versions(source, destination);
  if (first.length > 0) return { ...nothingMore(first), ...view };
  const { tables, sequences, obstacles } = await contentOf(source);
  const ofMachines = (
    await Promise.all(sites.map((one) => machineObstacles(deps, pair, primary, one)))
  ).flat();
  const sortsOtherwise = ofMachines.filter((o) => o.code === 'PG_COLLATIONS');
  const wal = await walOfSource(primary, deps.host, ctx);
  const questions = [
    ...sourceQuestions(deps.sessions, source, destination),
    textPartitions(source, sortsOtherwise.length > 0),
  ];
  const machines = sites.map((s) => s.machine);
  return {
    ...view,
    tables,
    sequences,
    goneFrom: goneFrom(source),
    shortestWritePauseMs: await shortestWritePauseMs(source.client),
    obstacles: [
      ...obstacles,
      ...(await askAll(source, questions)),
      ...(await asOriginal(deps, pair, primary, firstChoice(machines).length, ctx)),
      ...wal.obstacles,
      ...ofMachines.filter((o) => !sortsOtherwise.includes(o)),
      ...(await deps.manager.obstacles(pair, primary, machines)),
    ],
    notes: [
      ...wal.notes,
      ...(await receiverNotes(source)),
      ...(sortsOtherwise.length === 0
        ? []
        : [
            `the C library on ${listed(sortsOtherwise.map((o) => o.node ?? ''))} differs from the one on ${primary.node} and may sort text differently, so rollgate checks every text index. Each check reads the whole index and its table`,
          ]),
      ...notesOn(pair, primary),
    ],
    routineNotes: [
      ...(wal.routineNotes ?? []),
      ...(await fenceNotes(source, destination)),
      `extensions keep their current versions on ${pair.destination.name}, so update them after finalization`,
    ],
    observedAt: new Date().toISOString(),
  };
}

/** What keeps a machine from being looked at any further. */
async function lookAtMachines(deps: StandbyDependencies, pair: Pair, primary: Member, ctx: EffectContext) {
  const { destination } = pair;
  const answering = await answeringNodes(deps.sessions, destination);
  const [sites, marked, unfit]: [Site[], string[], Obstacle[]] = [[], [], []];
  for (const machine of machinesOf(deps, destination, ctx)) {
    const { id, dataDir, spec } = machine;
    try {
      const { data, mark } = await notesOf(machine);
      if (mark !== undefined) marked.push(`${dataDir}.rollgate-major on ${id}`);
      else if (data !== 'none' || answering.includes(id)) {
        unfit.push({
          code: 'PG_DESTINATION_NOT_EMPTY',
          node: id,
          message: `cannot create ${destination.name} as a physical copy of the source: ${data === 'none' ? `a server is already running at ${spec.address}` : `data directory ${dataDir} on ${id} is not empty`}`,
          remedy: `Stop the service on ${id} and move the contents of ${dataDir} elsewhere (installing the package may have created a default cluster). Do not remove configuration files that are located outside that directory. Alternatively, remove the copy.from setting, so that rollgate copies rows into the existing cluster.`,
        });
      }
      const site = await lookAtSite(deps, pair, primary, machine);
      if ('code' in site) unfit.push(site);
      else sites.push(site);
    } catch (error) {
      // Without rights nothing can be asked of a machine, and only its host says which are missing.
      const ofHost = await machine.host.lifecycle
        .preflight?.(deps.launch(destination, id), destination.artifacts, ctx)
        .catch(() => []);
      const rights = ofHost?.filter((o) => o.code === 'HOST_RIGHTS') ?? [];
      unfit.push(...(rights.length > 0 ? rights : [obstacleOf(error, id)]));
    }
  }
  const each = sites.map((s) => `${s.machine.id} ${s.version}`);
  if (new Set(sites.map((s) => s.version)).size > 1) {
    const message = `the nodes of ${destination.name} would run different versions: ${listed(each)}`;
    unfit.push({
      code: 'PG_JOINER_SOFTWARE',
      message,
      remedy: 'Install the same PostgreSQL version on every target host.',
    });
  }
  return { sites, marked, unfit };
}

/** Whether the source can be copied, and its copy be what the cluster file of the destination says. */
async function asOriginal(
  { sessions, host }: StandbyDependencies,
  { source, destination }: Pair,
  primary: Member,
  standbys: number,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const { node, settings, senders, slots } = primary;
  const found: Obstacle[] = [];
  const add = (code: string, message: string, remedy: string): void =>
    void found.push({ code, node, message, remedy });
  if (standbys === 0)
    add(
      'PG_STANDBY_START',
      `every node of ${destination.name} is set to promote: never`,
      'Remove promote: never from at least one target node, so that it can become the primary.',
    );
  const [theirs, own] = [settingsOf(source), settingsOf(destination)];
  const asOwn = { ...source, settings: { ...source.settings, user: own.user, password: own.password } };
  const refused = await sessions
    .on(asOwn, node, (client) => scalar<boolean>(client, "SELECT current_setting('is_superuser')::boolean"))
    .then(
      (isSuperuser) => (isSuperuser === true ? undefined : `${own.user} is not a superuser on the source`),
      (error: unknown) => {
        if (isUnreachable(error)) return messageOf(error);
        throw error;
      },
    );
  if (refused !== undefined || own.database !== theirs.database) {
    add(
      'PG_STANDBY_START',
      `${destination.name} will be a physical copy of ${source.name}, but its connection settings do not match the source: ${refused ?? `settings.database is ${own.database} instead of ${theirs.database}`}`,
      `Use the same settings.user, settings.password and settings.database for ${destination.name} as for ${source.name}.`,
    );
  }
  const { owner, mayLogIn } = await originOf(primary);
  if (!mayLogIn) {
    add(
      'PG_STANDBY_START',
      `pg_upgrade must connect as ${owner}, the bootstrap superuser of ${source.name}, but this role cannot log in`,
      `Run ALTER ROLE ${owner} LOGIN; on the source. The role does not need a password or a pg_hba.conf entry, and you can revert the change after finalization.`,
    );
  }
  // A base backup takes two senders. The stream and the look at a closed side have a slot each.
  const needed = {
    max_wal_senders: senders.length + 2 * standbys + 1,
    max_replication_slots: slots.length + standbys + 2,
  };
  for (const [name, least] of unmetMinimums(settings, needed)) {
    found.push({
      code: 'PG_NO_ROOM',
      node,
      message: `${name} on ${node} is ${settings[name] ?? ''}, but must be at least ${least} for ${counted(standbys, 'additional standby')}`,
      remedy: `On every source node, run ALTER SYSTEM SET ${name} = ${least}; (or a higher value) and restart the server.`,
      usesAlterSystem: true,
    });
  }
  const machine = machineOf(host(primary.spec), ctx);
  const unread = await sourceObstacles(primary, machine, { begun: [] }, {}).catch((error: unknown) => [
    obstacleOf(error, node),
  ]);
  return [...found, ...unread];
}

/** An index can be built anew; rows that lie in the wrong partition stay there. Which ICU a program loads, no plan sees. */
const textPartitions = (source: Look, libcDiffers: boolean): Question =>
  namesInTheWay(
    source,
    'for range partitioning by text columns',
    `SELECT DISTINCT t.partrelid::regclass::text FROM pg_partitioned_table t JOIN pg_collation l ON l.oid = ANY (t.partcollation::oid[]),
            pg_database d, LATERAL (
              SELECT CASE l.collprovider WHEN 'd' THEN coalesce(to_jsonb(d) ->> 'datlocprovider', 'c') ELSE l.collprovider::text END,
                     CASE l.collprovider WHEN 'd' THEN d.datcollate::text ELSE l.collcollate::text END) its (provider, locale)
      WHERE t.partstrat = 'r' AND d.datname = current_database()
        AND (provider = 'i' OR (provider = 'c' AND $1 AND locale NOT IN ('C', 'POSIX'))) ORDER BY 1`,
    (_, names) => ({
      code: 'PG_COLLATION_VERSION',
      message: `tables on ${placeOf(source)} are range-partitioned on text, which the target may sort differently, so queries could miss rows near a partition bound: ${listed(names)}`,
      remedy:
        'Install the same collation library version on both clusters. If the partition bounds and keys contain only plain letters or digits, you can instead acknowledge the risk with --accept collation-version.',
      acceptAs: 'collation-version',
    }),
    [libcDiffers],
  );

/** What the source has and its copy has not. */
function notesOn({ source, destination }: Pair, primary: Member): string[] {
  const [a, b] = [source.name, destination.name];
  const canWait = destination.nodes.filter((n) => n.promote !== 'never').length > 2;
  const waits = canWait
    ? `like ${a}, ${b} will use synchronous replication, with one synchronous standby from finalization onward`
    : `${a} uses synchronous replication, but ${b} will not, because with fewer than two eligible replicas a single replica outage would block all commits`;
  return [
    ...(ruleOf(primary) ? [waits] : []),
    ...(primary.settings['archive_mode'] === 'off'
      ? []
      : [
          `WAL archiving settings are not copied from ${a}, so set up a separate archive and take a backup of ${b} before the cutover`,
        ]),
    ...(isManaged(destination)
      ? [
          `Patroni is not enabled at boot on the hosts of ${b}, so enable its systemd units after the replicas are created and before the cutover`,
        ]
      : []),
  ];
}
