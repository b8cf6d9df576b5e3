import type { EffectContext, MigrationView, Obstacle, Pair } from '../../../core/index.js';
import { listed, messageOf } from '../../../core/index.js';
import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { machineOf } from '../growth/machine.js';
import { askPrimary, type Member } from '../growth/members.js';
import { obstacleOf, sourceObstacles } from '../growth/needs.js';
import { ruleOf } from '../growth/rule.js';
import { residueOf } from '../migration/closing-down.js';
import { shortestWritePauseMs } from '../migration/cutover/fence-time.js';
import {
  contentOf,
  databaseObstacle,
  fenceNotes,
  nothingMore,
  sourceQuestions,
} from '../migration/inspect.js';
import { receiverNotes } from '../migration/obstacles/durability.js';
import {
  askAll,
  type Look,
  namesInTheWay,
  placeOf,
  type Question,
  withLook,
} from '../migration/obstacles/look.js';
import { goneFrom } from '../migration/obstacles/old-source.js';
import { privileges, versions, walOfSource } from '../migration/obstacles/server.js';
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
    ...{ ...source, side: 'destination', cluster: pair.destination, node: site.machine.id },
    ...{ version: site.version, versionNumber: major * 10_000 + minor },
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
    ...{ ...view, tables, sequences, goneFrom: goneFrom(source) },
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
      ...(await fenceNotes(source, destination)),
      ...(await receiverNotes(source)),
      ...(sortsOtherwise.length === 0
        ? []
        : [
            `${listed(sortsOtherwise.map((o) => o.node ?? ''))} sort text by another C library than ${primary.node}: each index over text is checked, which reads it and its table`,
          ]),
      ...notesOn(pair, primary),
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
          ...{ code: 'PG_DESTINATION_NOT_EMPTY', node: id },
          message: `${data === 'none' ? `a server answers at ${spec.address}` : `${dataDir} of ${id} holds data`}; a start from a standby makes the data of ${destination.name} itself`,
          remedy: `Stop the service of ${id}, and move away what is in ${dataDir}, such as the cluster that a package has made; its configuration outside of it stays. Or take copy.from away: the rows are copied into the cluster that is there.`,
        });
      }
      const site = await lookAtSite(deps, pair, primary, machine);
      if ('code' in site) unfit.push(site);
      else sites.push(site);
    } catch (error) {
      // Without rights nothing can be asked of a machine, and only its host says which are missing.
      const ofHost = await machine.host
        .obstacles?.(spec, deps.launch(destination, id), destination.artifacts, ctx)
        .catch(() => []);
      const rights = ofHost?.filter((o) => o.code === 'HOST_RIGHTS') ?? [];
      unfit.push(...(rights.length > 0 ? rights : [obstacleOf(error, id)]));
    }
  }
  const each = sites.map((s) => `${s.machine.id} ${s.version}`);
  if (new Set(sites.map((s) => s.version)).size > 1) {
    const message = `the nodes of ${destination.name} would run different versions: ${listed(each)}`;
    unfit.push({ code: 'PG_JOINER_SOFTWARE', message, remedy: 'Install the same one on each machine.' });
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
      `each node of ${destination.name} has promote: never`,
      'One has to be its primary.',
    );
  const [theirs, own] = [settingsOf(source), settingsOf(destination)];
  const asOwn = { ...source, settings: { ...source.settings, user: own.user, password: own.password } };
  const refused = await sessions
    .on(asOwn, node, (client) => scalar<boolean>(client, "SELECT current_setting('is_superuser')::boolean"))
    .then(
      (isSuperuser) => (isSuperuser === true ? undefined : `${own.user} is no superuser there`),
      (error: unknown) => {
        if (isUnreachable(error)) return messageOf(error);
        throw error;
      },
    );
  if (refused !== undefined || own.database !== theirs.database) {
    add(
      'PG_STANDBY_START',
      `${destination.name} will be a copy of ${source.name}, and its settings do not fit that: ${refused ?? `its database is ${own.database}, not ${theirs.database}`}`,
      `Give ${destination.name} the settings.user, password and database of ${source.name}.`,
    );
  }
  const { owner, mayLogIn } = await originOf(primary);
  if (!mayLogIn) {
    add(
      'PG_STANDBY_START',
      `pg_upgrade logs in as ${owner}, whom ${source.name} was made with, and that role may not`,
      `ALTER ROLE ${owner} LOGIN; until the acceptance. It needs no password, and no line in pg_hba.conf.`,
    );
  }
  // A base backup takes two senders. The stream and the look at a closed side have a slot each.
  const needed = {
    max_wal_senders: senders.length + 2 * standbys + 1,
    max_replication_slots: slots.length + standbys + 2,
  };
  for (const [name, least] of Object.entries(needed)) {
    if (Number(settings[name]) >= least) continue;
    add(
      'PG_NO_ROOM',
      `${name} of ${node} is ${settings[name] ?? ''}, and with ${standbys} more standbys it needs ${least}`,
      `ALTER SYSTEM SET ${name} = ${least}; (or more) on every node of the source, then restart them.`,
    );
  }
  const machine = machineOf(host(primary.spec), primary.spec, ctx);
  const unread = await sourceObstacles(primary, machine, { begun: [] }, {}).catch((error: unknown) => [
    obstacleOf(error, node),
  ]);
  return [...found, ...unread];
}

/** An index can be built anew; rows that lie in the wrong partition stay there. Which ICU a program loads, no plan sees. */
const textPartitions = (source: Look, libcDiffers: boolean): Question =>
  namesInTheWay(
    source,
    'which tables are partitioned by ranges of text',
    `SELECT DISTINCT t.partrelid::regclass::text FROM pg_partitioned_table t JOIN pg_collation l ON l.oid = ANY (t.partcollation::oid[]),
            pg_database d, LATERAL (
              SELECT CASE l.collprovider WHEN 'd' THEN coalesce(to_jsonb(d) ->> 'datlocprovider', 'c') ELSE l.collprovider::text END,
                     CASE l.collprovider WHEN 'd' THEN d.datcollate::text ELSE l.collcollate::text END) its (provider, locale)
      WHERE t.partstrat = 'r' AND d.datname = current_database()
        AND (provider = 'i' OR (provider = 'c' AND $1 AND locale NOT IN ('C', 'POSIX'))) ORDER BY 1`,
    (_, names) => ({
      code: 'PG_COLLATION_VERSION',
      message: `tables on ${placeOf(source)} are partitioned by ranges of text, which the destination may sort in another way: ${listed(names)}; a row near a bound could lie where nobody looks for it`,
      remedy:
        'Give both sides the same library; or accept collation-version when the bounds and keys are plain letters or digits.',
      acceptAs: 'collation-version',
    }),
    [libcDiffers],
  );

/** What the source has and its copy has not. */
function notesOn({ source, destination }: Pair, primary: Member): string[] {
  const [a, b] = [source.name, destination.name];
  const canWait = destination.nodes.filter((n) => n.promote !== 'never').length > 2;
  const waits = canWait
    ? `commits on ${b} wait for one of its replicas from the acceptance on, as those of ${a} do`
    : `commits on ${a} wait for a replica, and those on ${b} will not: with only one, they would stand still whenever it is down`;
  return [
    ...(ruleOf(primary) ? [waits] : []),
    ...(primary.settings['archive_mode'] === 'off'
      ? []
      : [
          `${b} does not take over the archiving of ${a}: give it an archive of its own, and a backup, before the cutover`,
        ]),
    ...(isManaged(destination)
      ? [
          `Patroni does not start with the machines of ${b}: enable its units when the replicas are made, before the cutover`,
        ]
      : []),
    `extensions keep their versions on ${b}: update them after the acceptance`,
  ];
}
