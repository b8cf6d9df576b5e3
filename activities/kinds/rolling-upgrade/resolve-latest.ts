import {
  type ClusterSpec,
  type EffectContext,
  findNode,
  type NodeSpec,
  RollgateError,
  valueOf,
} from '../../../core/index.js';
import { newestFirst, upgradeCandidates } from '../../../core/plan/latest-release.js';
import { artifactRefusals } from '../../../core/plan/refusals.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import type { ActivityDependencies } from '../../effect.js';
import { observed } from '../../observed.js';
import { inspectHosts, readCapabilities } from '../../plan-facts.js';
import { systemForPlan } from '../../required-ports.js';

/**
 * Selects the version for `--to latest`, and explains the selection in notes for the plan.
 *
 * The result is the newest eligible version that every node can install. If there is no eligible version, it is the
 * running version, whose plan has nothing to do. If none can be installed, it is the newest eligible version, whose
 * plan lists the failed checks, so that an outdated cluster is never reported as up to date.
 */
export async function resolveLatest(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<{ readonly version: string; readonly notes: readonly string[] }> {
  const system = systemForPlan(deps, cluster);
  const [view, { versionRules }, hosts] = await Promise.all([
    system.observe(cluster, ctx),
    readCapabilities(system, cluster, ctx),
    Promise.all(cluster.nodes.map((node) => readVersions(deps, node, ctx))),
  ]);
  // The installed version stands in for a node that is down, which the plan reports.
  const running = hosts.flatMap(({ id, installed }) => {
    const node = findNode(view, id);
    return (node && valueOf(node.version)) ?? installed ?? [];
  });
  const [current] = newestFirst(running);
  if (current === undefined) throw unresolved('no node reports a running or installed version');
  const offered = hosts.flatMap(({ listing }) => listing?.versions ?? []);
  const declared = Object.keys(cluster.artifacts);
  const candidates = upgradeCandidates({ running, declared, offered }, versionRules);
  const eligible = candidates.filter(({ excluded }) => excluded === undefined);
  const warnings = hosts.flatMap(({ id, listing }) =>
    listing?.refreshError === undefined
      ? []
      : `a newer release may exist, because the releases for ${id} could not be listed: ${listing.refreshError}`,
  );
  if (eligible.length === 0 && warnings.length > 0) throw unresolved(warnings.join('; '));

  const sources = hosts.some(({ listing }) => listing)
    ? "the hosts' repositories and the cluster file"
    : 'the cluster file (to consider another release, add it under artifacts)';
  const reasons = new Map(candidates.map(({ version, excluded }) => [version, excluded]));
  let selected = eligible[0]?.version ?? current;
  // A single eligible version is selected in any case, and the plan verifies it.
  for (const { version } of eligible.length > 1 ? eligible : []) {
    const reason = await whyNotInstallable(deps, cluster, version, ctx);
    if (reason === undefined) {
      selected = version;
      break;
    }
    reasons.set(version, reason);
  }
  const skipped = [...reasons].flatMap(([version, reason]) =>
    reason !== undefined && compareVersions(version, selected) > 0 ? `skipped ${version}: ${reason}` : [],
  );
  const resolution = `"latest" resolved to ${selected}, based on the releases in ${sources}`;
  return { version: selected, notes: [resolution, ...skipped, ...warnings] };
}

async function readVersions(deps: ActivityDependencies, node: NodeSpec, ctx: EffectContext) {
  const { software } = deps.host(node);
  const read = async () => ({
    id: node.id,
    installed: await software.installedVersion(ctx),
    listing: await software.listVersions?.(ctx),
  });
  const result = await observed(read, ctx);
  if (result.kind === 'known') return result.value;
  throw unresolved(`could not query the host of ${node.id}: ${result.reason}`);
}

/** A wrong digest or an inconclusive check is no reason to select an older version. The plan reports both. */
async function whyNotInstallable(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  version: string,
  ctx: EffectContext,
): Promise<string | undefined> {
  const { artifacts } = await inspectHosts(deps, cluster, [version], ctx);
  const [refusal] = artifacts
    .filter(({ state }) => state.kind !== 'differs' && state.kind !== 'unknown')
    .flatMap(({ node }) => artifactRefusals(artifacts, { node, version, purpose: 'upgrade' }));
  return refusal && `${refusal.message}. ${refusal.remedy}`;
}

const unresolved = (reason: string): RollgateError =>
  new RollgateError(
    'PLAN_REFUSED',
    `could not determine the latest release: ${reason}`,
    'Pass a version number to --to. Outside Kubernetes, also check that the worker can reach every host and that the hosts can reach their repositories.',
  );
