import { type ClusterSpec, listed, type NodeId, type Obstacle } from '../../../../core/index.js';
import { describeValue, readSettings, type Setting } from '../../server/effective-settings.js';
import { treatmentOf } from '../../server/reviewed-settings.js';
import { isManaged, type Sessions } from '../../server/sessions.js';
import { queryAllNodes } from '../preflight/query-nodes.js';

/*
 * Compares server settings between the primary and the promotion candidates. Depending on the setting, a
 * difference blocks the switchover or becomes a note in the plan.
 */

type Settings = Readonly<Record<string, Setting | undefined>>;
type Comparison = (name: string, primary: Settings, candidate: Settings) => boolean;

interface Difference {
  readonly name: string;
  /** The primary first, then the candidates that differ from it. */
  readonly values: readonly (readonly [NodeId, Setting | undefined])[];
  readonly resolvedByRestart: boolean;
}

/** Whether a restart can change the value that a node shows, possibly by enabling archiving or loading a library. */
function awaitsRestart(name: string, settings: Settings): boolean {
  const causes = [
    name,
    ...(name === 'archive_command' ? ['archive_mode'] : []),
    ...(name.includes('.') ? ['shared_preload_libraries'] : []),
  ];
  return causes.some((cause) => settings[cause]?.isPending);
}

/** Whether the nodes have the same value once their pending changes are applied. */
const converges: Comparison = (name, ...nodes) => {
  const configured = nodes.map((node) => node[name]?.configured ?? null);
  const next = nodes.map((node, i) => (awaitsRestart(name, node) ? configured[i] : node[name]?.value));
  return (
    nodes.some((node) => awaitsRestart(name, node)) &&
    (configured[0] === configured[1] || next[0] === next[1])
  );
};

/** Whether a promotion would change the setting. */
const differsNow: Comparison = (name, primaryNode, candidateNode) => {
  const [primary, candidate] = [primaryNode[name], candidateNode[name]];
  // The candidate may have applied a change that is still pending on the primary.
  if (converges(name, primaryNode, candidateNode) && !awaitsRestart(name, candidateNode)) return false;
  // A setting that only one node knows, because of its minor version or its libraries, counts only if it was changed.
  if (!primary || !candidate) return (primary ?? candidate)?.isDefault === false;
  // An upgraded candidate may have a new default.
  return primary.value !== candidate.value && !(primary.isDefault && candidate.isDefault);
};

const differsOnlyAfterRestart: Comparison = (name, ...nodes) =>
  nodes.some((node) => node[name]?.isPending) && !converges(name, ...nodes) && !differsNow(name, ...nodes);

async function findDifferences(
  sessions: Sessions,
  cluster: ClusterSpec,
  candidates: readonly NodeId[],
  differs = differsNow,
) {
  const { results, unreachable } = await queryAllNodes(sessions, cluster, (client) =>
    readSettings(client, isManaged(cluster)),
  );
  // A cluster without a primary is rejected by another check.
  const primary = results.find(([, node]) => node.isPrimary);
  if (!primary) return { differences: [], unreachable };
  const { settings } = primary[1];
  const others = results.filter(([id, node]) => !node.isPrimary && candidates.includes(id));
  const names = new Set([primary, ...others].flatMap(([, node]) => Object.keys(node.settings)));
  const differences = [...names].sort().flatMap((name): Difference[] => {
    const differing = others.filter(([, node]) => differs(name, settings, node.settings));
    const values = [primary, ...differing].map(([id, node]) => [id, node.settings[name]] as const);
    const resolvedByRestart = differing.every(([, node]) => converges(name, settings, node.settings));
    return differing.length > 0 ? [{ name, values, resolvedByRestart }] : [];
  });
  return { differences, unreachable };
}

const promotableNodes = ({ nodes }: ClusterSpec): NodeId[] =>
  nodes.filter((node) => node.promote !== 'never').map((node) => node.id);

/** Reports the settings that would change for clients if one of the candidates were promoted. */
export async function settingObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
  candidates: readonly NodeId[],
): Promise<Obstacle[]> {
  const { differences, unreachable } = await findDifferences(sessions, cluster, candidates);
  const blocking = differences.filter(({ name }) => treatmentOf(name) === 'block');
  return [
    ...unreachable,
    ...blocking.map(({ name, values, resolvedByRestart }): Obstacle => ({
      code: 'PG_CANDIDATE_SETTING',
      message: `${name} differs between the primary and a promotion candidate, and would change at the switchover (${values.map(([id, setting]) => `${id}: ${describeValue(setting)}`).join('; ')})`,
      remedy: resolvedByRestart
        ? 'Apply the pending value with `rollgate restart FILE --if-pending`.'
        : `Set ${name} to the same value on all nodes and reload them. If the setting needs a restart, run \`rollgate restart FILE --if-pending\`.`,
      ...(resolvedByRestart && { resolvedByRestart }),
      acceptAs: `setting/${name}`,
      blocksSwitchover: true as const,
    })),
  ];
}

/** Reports pending changes that were made on only some nodes, and that would later block a switchover. */
export async function divergingSettingObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
): Promise<Obstacle[]> {
  const { differences } = await findDifferences(
    sessions,
    cluster,
    promotableNodes(cluster),
    differsOnlyAfterRestart,
  );
  return differences
    .filter(({ name }) => treatmentOf(name) === 'block')
    .map(({ name, values }) => ({
      code: 'PG_CANDIDATE_SETTING',
      message: `${name} would differ between the primary and a promotion candidate after the restart (${values.map(([id, setting]) => `${id}: ${setting?.isPending ? 'change pending' : 'unchanged'}`).join('; ')})`,
      remedy: `Set ${name} to the same value on all nodes.`,
      acceptAs: `setting/${name}`,
    }));
}

/** Returns a plan note if tuning settings differ. {@link settingObstacles} reports unreachable nodes. */
export async function tuningNotes(sessions: Sessions, cluster: ClusterSpec): Promise<string[]> {
  const { differences } = await findDifferences(sessions, cluster, promotableNodes(cluster));
  const names = differences.map(({ name }) => name).filter((name) => treatmentOf(name) === 'note');
  return names.length === 0
    ? []
    : [
        `tuning or logging settings differ between the nodes, so a new primary may perform differently: ${listed(names)}`,
      ];
}
