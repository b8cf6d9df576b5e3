import { DatabaseError } from 'pg';
import { listed, type Obstacle, type ClusterSpec, messageOf, RollgateError } from '../../../../core/index.js';
import type { FollowUp } from '../../../../core/ports/consumers.js';
import type { Dependents } from '../../../../core/ports/data-system.js';
import { databaseOn, listDatabases } from '../scratch/schema-size.js';
import { isUnreachable, locatePrimary, type Server, serverOf, primaryOrError } from '../server/primary.js';
import { queryRows, scalar } from '../server/query.js';
import { type Sessions, settingsOf } from '../server/sessions.js';
import { type Method, type ReleaseChange, releaseChanges } from './changes.js';
import { hasChange, unreviewedNotes, majorOfRelease } from './releases.js';
import { experimentalNote } from '../../../../core/plan/experimental.js';
import { capitalized } from '../../../../core/format.js';

export interface VersionChange {
  readonly method: Method;
  readonly from: string;
  readonly to: string;
  /** The default is all databases. */
  readonly databases?: readonly string[];
}

export const changesBetween = ({ method, from, to }: VersionChange): ReleaseChange[] =>
  releaseChanges.filter(
    ({ since, repeatedIn = [], methods }) =>
      methods?.includes(method) !== false &&
      (!since ||
        [since, ...repeatedIn.map((release) => [release])].some(
          (first) => hasChange(to, first) && !hasChange(from, first),
        )),
  );

interface AffectedObject {
  readonly name: string;
  readonly repair: string | null;
}

/** The affected objects by place, such as `in database shop`. */
type Affected = Map<string, AffectedObject[]>;

async function detect(
  sessions: Sessions,
  primary: Server,
  changes: readonly ReleaseChange[],
  databases: readonly string[] | undefined,
): Promise<{ found: Map<ReleaseChange, Affected>; failures: string[] }> {
  const { cluster } = primary;
  const found = new Map<ReleaseChange, Affected>();
  const failures: string[] = [];
  const search = async (server: Server, scope: ReleaseChange['scope'], place: string): Promise<void> => {
    const selected = changes.filter((change) => change.scope === scope);
    if (selected.length === 0) return;
    try {
      await server.withClient(
        async (client) => {
          await client.query('SET jit = off');
          for (const change of selected) {
            const query = `SELECT name::text, repair::text FROM (${change.query}) found (name, repair) ORDER BY 1`;
            const objects = await queryRows<AffectedObject>(client, query);
            if (objects.length > 0) found.set(change, new Map(found.get(change)).set(place, objects));
          }
        },
        { fresh: true, statementTimeoutMs: 30_000 },
      );
    } catch (error) {
      if (!(error instanceof DatabaseError || isUnreachable(error))) throw error;
      failures.push(`${place} (${messageOf(error)})`);
    }
  };
  await search(primary, 'cluster', 'in the cluster');
  for (const { id } of cluster.nodes) await search(serverOf(sessions, cluster, id), 'node', `on ${id}`);
  for (const database of databases ?? (await listDatabases(primary)))
    await search(databaseOn(sessions, primary, database), undefined, `in database ${database}`);
  return { found, failures };
}

function describe({ effect }: ReleaseChange, affected: Affected, to: string): string {
  const places = [...affected].map(
    ([place, objects]) => `${listed([...new Set(objects.map(({ name }) => name))])} ${place}`,
  );
  return `PostgreSQL ${to} ${effect}: ${listed(places, 5)}`;
}

/** Thousands of statements would not fit into a plan or a run's state. */
const maxStatements = 20;

function repairOf({ advice }: ReleaseChange, affected: Affected): string {
  const all = [...affected].flatMap(([place, objects]) =>
    objects.flatMap(({ repair }) => (repair === null ? [] : { place, repair })),
  );
  const statements = all
    .slice(0, maxStatements)
    .map(
      ({ place, repair }, i) =>
        `${place === all[i - 1]?.place ? '' : `${capitalized(place)}, run `}${repair};`,
    );
  const more = all.length > maxStatements ? `Do the same for the other ${all.length - maxStatements}.` : [];
  return statements.concat(more, advice ?? []).join(' ');
}

const notChecked = (failures: readonly string[], to: string): string =>
  `check for the incompatible changes of PostgreSQL ${to} ${listed(failures, 3)}`;

export async function checkChanges(
  sessions: Sessions,
  primary: Server,
  upgrade: VersionChange,
): Promise<Dependents> {
  const { method, to } = upgrade;
  const { found, failures } = await detect(sessions, primary, changesBetween(upgrade), upgrade.databases);
  const obstacles: Obstacle[] = [];
  const notes = unreviewedNotes(to);
  for (const [change, affected] of found) {
    const { id, kind, indexes, code = 'PG_RELEASE_CHANGE' } = change;
    const [message, repair] = [describe(change, affected, to), repairOf(change, affected)];
    const later = change.isForApplications ? repair : `Repair this after the upgrade. ${repair}`;
    const isRebuilt =
      method === 'standby' ? indexes !== undefined : method === 'in-place' && kind === 'stale-index';
    if (isRebuilt) notes.push(`${message}. rollgate rebuilds them`);
    else if (kind === 'task') notes.push(`${message}. ${later}`);
    else if (kind === 'blocker') obstacles.push({ code, cause: id, message, remedy: repair });
    else
      obstacles.push({
        code,
        cause: id,
        message,
        remedy: kind === 'risk' ? later : repair,
        acceptAs: `change/${id}`,
      });
  }
  const message = `could not ${notChecked(failures, to)}`;
  // A rolling upgrade does not need access to every database.
  if (method === 'rolling')
    return {
      obstacles,
      notes: failures.length > 0 ? [...notes, message] : notes,
      repairsSince: found.size > 0 ? upgrade.from : undefined,
    };
  if (failures.length === 0) return { obstacles, notes };
  const remedy = `Make sure that ${settingsOf(primary.cluster).user} can connect there, and plan again.`;
  return { obstacles: [...obstacles, { code: 'PG_UNKNOWN', message, remedy }], notes };
}

/** Returns the repairs that remain on the new version. */
export async function changeTasks(
  sessions: Sessions,
  primary: Server,
  upgrade: VersionChange,
): Promise<FollowUp[]> {
  const changes = changesBetween(upgrade).filter(
    ({ kind }) => kind === 'task' || kind === 'risk' || upgrade.method === 'rolling',
  );
  const { found, failures } = await detect(sessions, primary, changes, upgrade.databases);
  const tasks = [...found].map(([change, affected]) => ({
    what: describe(change, affected, upgrade.to),
    command: repairOf(change, affected),
  }));
  if (failures.length > 0)
    tasks.push({
      what: `Could not ${notChecked(failures, upgrade.to)}`,
      command: "apply the repairs in the plan's notes",
    });
  return tasks.map((task) => ({ ...task, code: 'PG_RELEASE_CHANGE' }));
}

export const versionOf = async ({ withClient }: Server): Promise<string> =>
  (await withClient((client) =>
    scalar<string>(client, "SELECT split_part(current_setting('server_version'), ' ', 1)"),
  )) ?? '';

/** Other checks report a missing primary and a target in another major version. */
export async function checkMinorUpgrade(
  sessions: Sessions,
  cluster: ClusterSpec,
  to: string | undefined,
): Promise<Dependents> {
  const primary = to === undefined ? undefined : await primaryOrError(sessions, cluster);
  if (to !== undefined && primary && !(primary instanceof RollgateError)) {
    const from = await versionOf(primary);
    if (majorOfRelease(from) === majorOfRelease(to)) {
      const found = await checkChanges(sessions, primary, { method: 'rolling', from, to });
      return { ...found, notes: [experimentalNote('rolling upgrades of PostgreSQL'), ...found.notes] };
    }
  }
  return { obstacles: [], notes: [] };
}

export async function minorUpgradeTasks(
  sessions: Sessions,
  cluster: ClusterSpec,
  from: string,
): Promise<FollowUp[]> {
  const primary = await locatePrimary(sessions, cluster);
  return changeTasks(sessions, primary, { method: 'rolling', from, to: await versionOf(primary) });
}
