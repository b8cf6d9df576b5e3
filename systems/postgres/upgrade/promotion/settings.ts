import type { ClientBase } from 'pg';
import { type ClusterSpec, listed, type NodeId, type Obstacle } from '../../../../core/index.js';
import type { Sessions } from '../../server/sessions.js';
import { toldBy } from '../rehearsal/told.js';
import { treatmentOf } from './reviewed-settings.js';

interface Setting {
  readonly value: string;
  /** The value for messages. `null` for free text, which may contain credentials. */
  readonly shown: string | null;
  readonly isDefault: boolean;
  /** The entry in the configuration files, and whether it awaits a restart. */
  readonly configured: string | null;
  readonly isPending: boolean;
}

interface NodeSettings {
  readonly isPrimary: boolean;
  readonly settings: Readonly<Record<string, Setting | undefined>>;
}

/**
 * The server-level value of every setting. Role and database settings are replicated, so they cannot differ; where one
 * of them or a startup option hides the server's value from this session, the configuration files supply it. The files
 * also supply custom settings, which `pg_settings` omits. https://www.postgresql.org/docs/18/view-pg-settings.html
 */
const statement = `
  WITH files AS (
    SELECT DISTINCT ON (1) lower(name) AS name, setting, error FROM pg_file_settings WHERE name IS NOT NULL ORDER BY 1, seqno DESC),
  effective AS (
    SELECT coalesce(lower(s.name), f.name) AS name, s.context, f.setting AS configured,
           (s.context = 'postmaster' AND s.source <> 'command line'
            AND (f.error IS NOT NULL OR f.name IS NULL AND s.source = 'configuration file')) IS TRUE AS is_pending,
           s.vartype <> 'string' OR s.name LIKE '%\\_libraries' AS is_public,
           CASE WHEN hidden THEN f.name IS NULL ELSE s.source = 'default' END AS is_default,
           CASE WHEN hidden THEN coalesce(f.setting, s.boot_val, '') ELSE current_setting(s.name) END AS value
      FROM pg_settings s FULL JOIN files f ON f.name = lower(s.name),
           LATERAL (SELECT s.name IS NULL OR s.source IN ('global', 'database', 'user', 'database user', 'client', 'session')) h(hidden))
  SELECT NOT pg_is_in_recovery() AS "isPrimary",
         json_object_agg(name, json_build_object('value', value, 'isDefault', is_default,
           'configured', configured, 'isPending', is_pending,
           'shown', CASE WHEN is_public OR value IN ('', '(disabled)') THEN value END)) AS settings
    FROM effective WHERE context IS DISTINCT FROM 'internal'`;

export async function readSettings(client: ClientBase): Promise<NodeSettings> {
  const [row] = (await client.query<NodeSettings>(statement)).rows;
  if (!row) throw new Error('the node returned no settings');
  return row;
}

interface Difference {
  readonly name: string;
  /** The primary first, then the candidates that differ from it. */
  readonly values: readonly (readonly [NodeId, Setting | undefined])[];
}

function differ(primary: Setting | undefined, candidate: Setting | undefined): boolean {
  // A setting that only one node knows, because of its minor version or its libraries, counts only if it was changed.
  if (!primary || !candidate) return (primary ?? candidate)?.isDefault === false;
  if (primary.value === candidate.value) return false;
  // An upgraded candidate may have a new default, or have applied a change that is still pending on the primary.
  if (primary.isDefault && candidate.isDefault) return false;
  return !(primary.isPending && !candidate.isPending && primary.configured === candidate.configured);
}

async function findDifferences(sessions: Sessions, cluster: ClusterSpec, candidates: readonly NodeId[]) {
  const ids = cluster.nodes.map((node) => node.id);
  const { told, silent } = await toldBy(sessions, cluster, ids, readSettings);
  // A cluster without a primary is rejected by another check.
  const primary = told.find(([, node]) => node.isPrimary);
  if (!primary) return { differences: [], silent };
  const nodes = [primary, ...told.filter(([id, node]) => !node.isPrimary && candidates.includes(id))];
  const names = new Set(nodes.flatMap(([, node]) => Object.keys(node.settings)));
  const differences = [...names].sort().flatMap((name): Difference[] => {
    const values = nodes
      .map(([id, node]) => [id, node.settings[name]] as const)
      .filter(([, setting], i) => i === 0 || differ(primary[1].settings[name], setting));
    return values.length > 1 ? [{ name, values }] : [];
  });
  return { differences, silent };
}

export function describeValue(setting: Setting | undefined): string {
  if (!setting) return 'not defined';
  return setting.shown === null ? 'set, value not shown' : `'${setting.shown}'`;
}

/** The settings that would change for clients if one of the candidates were promoted. */
export async function settingObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
  candidates: readonly NodeId[],
): Promise<Obstacle[]> {
  const { differences, silent } = await findDifferences(sessions, cluster, candidates);
  const blocking = differences.filter(({ name }) => treatmentOf(name) === 'block');
  return [
    ...silent,
    ...blocking.map(({ name, values }) => ({
      code: 'PG_CANDIDATE_SETTING',
      message: `${name} differs between the primary and a promotion candidate, and would change at the switchover (${values.map(([id, setting]) => `${id}: ${describeValue(setting)}`).join('; ')})`,
      remedy: `Set ${name} to the same value on all nodes, then reload or restart them.`,
      acceptAs: `setting/${name}`,
      blocksSwitchover: true as const,
    })),
  ];
}

/** A note for the plan if tuning settings differ. {@link settingObstacles} reports nodes that do not answer. */
export async function tuningNotes(sessions: Sessions, cluster: ClusterSpec): Promise<string[]> {
  const candidates = cluster.nodes.filter((node) => node.promote !== 'never').map((node) => node.id);
  const { differences } = await findDifferences(sessions, cluster, candidates);
  const names = differences.map(({ name }) => name).filter((name) => treatmentOf(name) === 'note');
  return names.length === 0
    ? []
    : [
        `tuning or logging settings differ between the nodes, so a new primary may perform differently: ${listed(names)}`,
      ];
}
