import { type ClusterSpec, listed, type NodeId, type Obstacle } from '../../../../core/index.js';
import { describeValue, readSettings, type Setting } from '../../server/effective-settings.js';
import { treatmentOf } from '../../server/reviewed-settings.js';
import type { Sessions } from '../../server/sessions.js';
import { queryAllNodes } from '../preflight/query-nodes.js';

/*
 * Compares server settings between the primary and the promotion candidates. Depending on the setting, a
 * difference blocks the switchover or becomes a note in the plan.
 */

interface Difference {
  readonly name: string;
  /** The primary first, then the candidates that differ from it. */
  readonly values: readonly (readonly [NodeId, Setting | undefined])[];
}

/**
 * Returns whether a promotion would change the setting. `value` is in effect, `configured` is in the files,
 * and `isPending` means that a restart is needed to apply it.
 */
function differ(primary: Setting | undefined, candidate: Setting | undefined): boolean {
  // A setting that only one node knows, because of its minor version or its libraries, counts only if it was changed.
  if (!primary || !candidate) return (primary ?? candidate)?.isDefault === false;
  if (primary.value === candidate.value) return false;
  // An upgraded candidate may have a new default, or have applied a change that is still pending on the primary.
  if (primary.isDefault && candidate.isDefault) return false;
  return !(primary.isPending && !candidate.isPending && primary.configured === candidate.configured);
}

async function findDifferences(sessions: Sessions, cluster: ClusterSpec, candidates: readonly NodeId[]) {
  const { results, unreachable } = await queryAllNodes(sessions, cluster, readSettings);
  // A cluster without a primary is rejected by another check.
  const primary = results.find(([, node]) => node.isPrimary);
  if (!primary) return { differences: [], unreachable };
  const nodes = [primary, ...results.filter(([id, node]) => !node.isPrimary && candidates.includes(id))];
  const names = new Set(nodes.flatMap(([, node]) => Object.keys(node.settings)));
  const differences = [...names].sort().flatMap((name): Difference[] => {
    const values = nodes
      .map(([id, node]) => [id, node.settings[name]] as const)
      .filter(([, setting], i) => i === 0 || differ(primary[1].settings[name], setting));
    return values.length > 1 ? [{ name, values }] : [];
  });
  return { differences, unreachable };
}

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
    ...blocking.map(({ name, values }) => ({
      code: 'PG_CANDIDATE_SETTING',
      message: `${name} differs between the primary and a promotion candidate, and would change at the switchover (${values.map(([id, setting]) => `${id}: ${describeValue(setting)}`).join('; ')})`,
      remedy: `Set ${name} to the same value on all nodes, then reload or restart them.`,
      acceptAs: `setting/${name}`,
      blocksSwitchover: true as const,
    })),
  ];
}

/** Returns a plan note if tuning settings differ. {@link settingObstacles} reports unreachable nodes. */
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
