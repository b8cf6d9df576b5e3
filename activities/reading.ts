import { Context } from '@temporalio/activity';
import { RollgateError } from '../core/errors.js';
import { type ArtifactReport, type GateVerdict, nodeSpec } from '../core/index.js';
import { awaitGates } from './await-gates.js';
import { type ActivityDependencies, reading, requireFacet } from './effect.js';
import { identifyNodes } from './identify-nodes.js';
import { runPreflight, requirePreflight, withoutRedundant } from './preflight.js';
import { watchWriters } from './watch-writers.js';
import { awaitOrchestrator, findDrift } from './templates.js';
import { withProbeRetries } from './probe-host.js';
import { inspectSafety } from './safety/inspect.js';
import { findDamage } from './safety/health.js';
import { checkNodeFacts, checkReload, verifyNodeFacts } from './safety/nodes.js';
import { observeMembers } from './plan-facts.js';

/**
 * The activities that upgrade or restart one node. Their preflight checks run together before the first of
 * them.
 */
const nodeActivities = ['drainNode', 'stopNode', 'installArtifact', 'startNode', 'restoreNode'] as const;

export const createReadingActivities = (deps: ActivityDependencies) =>
  reading(deps, {
    observeCluster: async ({ cluster, hosts }, ctx) => {
      const view = await deps.system(cluster).observe(cluster, ctx);
      // `[]` means that no version is to be installed.
      if (hosts !== true) return view;
      const [{ switchoverBlockers, blockers }, dependents] = await Promise.all([
        runPreflight(deps, cluster, view, /* target versions */ [], ctx, /* backup versions */ []),
        deps.system(cluster).dependents?.(cluster, [], ctx),
      ]);
      const contract = await inspectSafety(deps, cluster, view, ctx);
      const obstacles = withoutRedundant(view, [
        ...blockers,
        ...contract.blockers,
        ...contract.switchoverBlockers,
        ...(dependents?.obstacles ?? []),
        ...switchoverBlockers,
        ...(await findDrift(deps, cluster, ctx)),
      ]);
      return { ...view, obstacles: [...view.obstacles, ...obstacles] };
    },

    awaitGates: (input, ctx) => awaitGates(deps, input, ctx, Context.current().info.startToCloseTimeoutMs),

    awaitOrchestrator: (input, ctx) => awaitOrchestrator(deps, input, ctx),

    observeMembers: (input, ctx) => observeMembers(deps, input.cluster, input.joining, ctx, input.patienceMs),
    watchWriters: (input, ctx) => watchWriters(deps, input, ctx),

    identifyNodes: (input, ctx) => identifyNodes(deps, input, ctx),

    checkNodeFacts: (input, ctx) => checkNodeFacts(deps, input, ctx),
    checkReload: (input, ctx) => checkReload(deps, input, ctx),
    verifyNodeFacts: (input, ctx) => verifyNodeFacts(deps, input, ctx),
    findDamage: (input, ctx) => findDamage(deps, input, ctx),

    findStandBys: async () => (await deps.standBys?.()) ?? [],

    findAbandonedConsumers: async ({ cluster, ...options }, ctx) =>
      (await deps.system(cluster).consumers?.findAbandoned?.(cluster, options, ctx)) ?? [],
    findStalledConsumers: ({ cluster, consumers, ...options }, ctx) =>
      requireFacet(deps.system(cluster), 'consumers').findStalled(cluster, consumers, options, ctx),

    listRepairs: async ({ cluster, version }, ctx) =>
      (await deps.system(cluster).listRepairs?.(cluster, version, ctx)) ?? [],

    verifyArtifact: async (input, ctx) => {
      const node = nodeSpec(input.cluster, input.node);
      const artifact = input.cluster.artifacts[input.version];
      const report = await deps.host(node).software.verify(input.version, artifact, ctx);
      // This activity runs immediately before the node is drained, so repeat its preflight checks here.
      const scope = { nodes: [node.id], versions: [input.version], accept: input.accept };
      await requirePreflight(deps, input.cluster, nodeActivities, scope, ctx);
      return artifactVerdict(report, artifact?.sha256);
    },

    // A plain restart must not change the node's version.
    rehearseRestart: async ({ cluster, node, version, accept }, ctx) => {
      const installed = await deps.host(nodeSpec(cluster, node)).software.installedVersion(ctx);
      if (installed !== version) {
        throw new RollgateError(
          'REHEARSAL_FAILED',
          `cannot restart ${node} safely: it is running version ${version}, but ${installed === undefined ? 'no version' : `version ${installed}`} is installed on its host`,
          `The node was not restarted. Install version ${version} on its host, then retry the step.`,
        );
      }
      await requirePreflight(deps, cluster, nodeActivities, { nodes: [node], versions: [], accept }, ctx);
    },

    readRouting: (input, ctx) =>
      deps.router(input.cluster).state(input.cluster, nodeSpec(input.cluster, input.node), ctx),

    // Reads the value to restore after a temporary override.
    readSetting: async ({ cluster, request: { node, setting } }, ctx) => ({
      formerValue: await deps.system(cluster).settings.read(cluster, node, setting, ctx),
    }),

    compareCopies: async ({ cluster, without }, ctx) => {
      const backup = requireFacet(deps.system(cluster), 'backup');
      const { verdict, observed, required } = await backup.compare(cluster, ctx, without);
      return { name: 'copies-identical', verdict, observed, required, at: new Date().toISOString() };
    },

    readWriteLedger: ({ cluster, runId, place }, ctx) =>
      withProbeRetries(deps.secrets, place, deps.probe.ledger(cluster, runId, ctx, place)),
  });

function artifactVerdict(report: ArtifactReport, expected: string | undefined): GateVerdict {
  const base = {
    name: 'artifact-verified' as const,
    node: report.node,
    at: new Date().toISOString(),
    required: `version ${report.version} is available on the host${expected === undefined ? '' : ` with sha256 ${expected}`}`,
  };
  switch (report.state.kind) {
    case 'ok':
      return { ...base, verdict: 'pass', observed: report.state.image ?? `sha256 ${report.state.sha256}` };
    case 'absent':
      return { ...base, verdict: 'hold', observed: `${report.state.path} does not exist` };
    case 'missing':
      return { ...base, verdict: 'hold', observed: report.state.seen };
    case 'differs':
      return { ...base, verdict: 'hold', observed: `sha256 ${report.state.actual}` };
    case 'undeclared':
      return {
        ...base,
        verdict: 'hold',
        observed: 'the cluster file has no `artifacts` entry for this version',
      };
    case 'unknown':
      return { ...base, verdict: 'unknown', observed: report.state.reason };
  }
}
