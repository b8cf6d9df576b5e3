import { Context } from '@temporalio/activity';
import { whyUnreachable, whyUnhealthy, notKnown } from '../core/gates/facts.js';
import type { ClusterSpec, ClusterView, Drained, EffectContext, NodeId } from '../core/index.js';
import { findNode, nodeSpec, otherServer, RollgateError, valueOf } from '../core/index.js';
import { changeLevel } from './change-level.js';
import { lockData, unlockData } from './data-lock.js';
import type { ActivityDependencies } from './effect.js';
import { changing, needed, pollInActivity, switchoverBy, versionSwitchBy } from './effect.js';
import { outliveStart } from './outlive-start.js';
import { requireRehearsed } from './rehearsals.js';
import { settlePrimary } from './settle-primary.js';

/** For a node to hand over what it leads, where the step names no time, ms. */
const handOverMs = 30_000;

/** Activities that change something: each observes first, acts only if needed and verifies after. */
export const createChangingActivities = (deps: ActivityDependencies) =>
  changing(deps, {
    holdData: (input, ctx) => lockData(deps, input, ctx),
    releaseData: (input, ctx) => unlockData(deps, input, ctx),

    createScratch: ({ cluster }, ctx) => deps.system(cluster).scratch.create(cluster, ctx),
    dropScratch: ({ cluster }, ctx) => deps.system(cluster).scratch.drop(cluster, ctx),

    startProbe: ({ cluster, runId, probe, also, place }, ctx) =>
      deps.probe.start(cluster, runId, { ...probe, also, place }, ctx),
    stopProbe: ({ runId, place }, ctx) => deps.probe.stop(runId, ctx, place),

    proveReplication: async ({ cluster, token, from, on, timeoutMs, pollMs }, ctx) => {
      const { seenOn, ms, why } = await deps
        .system(cluster)
        .scratch.prove(cluster, { token, from, on, timeoutMs, pollMs }, ctx);
      const missing = on.filter((id) => !seenOn.includes(id));
      return {
        name: 'canary-replicated',
        verdict: missing.length === 0 ? 'pass' : 'hold',
        observed:
          missing.length === 0
            ? `the canary write reached ${on.join(', ')} in ${ms} ms`
            : `the canary write was not found on ${missing.join(', ')}${why === undefined ? '' : `: ${deps.secrets.redact(why)}`}`,
        required: `a canary write on ${from} reaches ${on.join(', ')} within ${timeoutMs} ms`,
        at: new Date().toISOString(),
      };
    },

    drainNode: async ({ cluster, node, timeoutMs = handOverMs }, ctx) => {
      await deps.system(cluster).keepUpstream?.(cluster, node, ctx);
      return drain(deps, cluster, node, timeoutMs, ctx);
    },

    restoreNode: async ({ cluster, node, staysOut }, ctx) => {
      const spec = nodeSpec(cluster, node);
      const router = deps.router(cluster);
      const state = await router.state(cluster, spec, ctx);
      if (state !== 'routed') await requireServing(deps, cluster, node, ctx);
      await deps.system(cluster).leadership?.allow(cluster, node, ctx);
      if (state === 'routed' || state === 'not-managed' || staysOut) return;
      await router.restore(cluster, spec, ctx);
      await verifyRouting(deps, cluster, node, ['routed'], ctx);
    },

    borrowSetting: async ({ cluster, borrowed }, ctx) => {
      if (borrowed.node === undefined) return;
      await deps.system(cluster).settings.write(cluster, borrowed.node, borrowed.name, borrowed.value, ctx);
    },
    giveBackSetting: async ({ cluster, borrowed }, ctx) => {
      const { node, name, value, formerValue, opens } = borrowed;
      if (node === undefined) return;
      const { settings } = deps.system(cluster);
      // A setting that somebody has changed since, so that writers need not wait, counts as given back.
      if (opens !== undefined && (await settings.read(cluster, node, name, ctx)) !== value) return;
      await settings.write(cluster, node, name, formerValue, ctx);
    },

    stopNode: async ({ cluster, node, accept, timeoutMs, pollMs }, ctx) => {
      const spec = nodeSpec(cluster, node);
      const system = deps.system(cluster);
      const launch = system.launch(cluster, node);
      const status = await deps.host(spec).lifecycle.status(launch, ctx);
      if (status.kind === 'stopped') return;
      await untilNotNeeded(deps, cluster, node, accept, timeoutMs, ctx);
      // Somebody may have given the node its clients back while the run was blocked.
      await drain(deps, cluster, node, timeoutMs, ctx);
      const limits = { timeoutMs, pollMs };
      const { switchover } = system;
      // Somebody may promote the node at this very moment: then the guard says that it is ours to start again.
      if (switchover?.kind === 'fence') await switchover.restrain(cluster, node, limits, ctx);
      else await deps.host(spec).lifecycle.stop(launch, limits, ctx);
    },

    fetchArtifacts: async ({ cluster, versions }, ctx) => {
      const fetched = cluster.nodes.map(async (node) => {
        const host = deps.host(node);
        for (const version of versions[node.id] ?? []) {
          await host.software.fetch?.(version, cluster.artifacts[version], ctx);
        }
      });
      await Promise.all(fetched);
    },

    installArtifact: async ({ cluster, node, version }, ctx) => {
      const spec = nodeSpec(cluster, node);
      const launch = deps.system(cluster).launch(cluster, node);
      await deps.host(spec).software.install(version, cluster.artifacts[version], launch, ctx);
    },

    startNode: async ({ cluster, node, replica, upstream }, ctx) => {
      const spec = nodeSpec(cluster, node);
      const system = deps.system(cluster);
      const launch = system.launch(cluster, node);
      const status = await deps.host(spec).lifecycle.status(launch, ctx);
      if (status.kind === 'running') return;
      if (replica === true) {
        const view = await system.observe(cluster, ctx);
        const { groups } = view;
        const primary = groups.find((g) => g.id === spec.group && g.primaries.length === 1)?.primaries[0];
        // The node may have been the last primary, whose writes nobody else has.
        if (primary === undefined && system.switchover?.kind === 'fence') {
          throw new RollgateError(
            'PRIMARY_MOVED',
            `cannot start ${node} as a replica because replication group ${spec.group} does not have exactly one primary`,
            'The node was not started. The run continues once the group has a single primary.',
          );
        }
        const former = upstream === undefined ? undefined : findNode(view, upstream);
        const follows = former && !whyUnreachable(former) ? former.id : primary;
        await system.startAsReplica(cluster, node, follows, ctx);
      }
      await deps.host(spec).lifecycle.start(launch, ctx);
      await outliveStart(deps, cluster, node, ctx);
    },

    prepareSwitchover: async ({ cluster, from, candidates, staying, accept }, ctx) => {
      const switchover = switchoverBy('fence', deps.system(cluster));
      // The old primary comes back as a replica.
      const back = ['drainNode', 'stopNode', 'startNode'] as const;
      await Promise.all([
        requireRehearsed(
          deps,
          cluster,
          ['prepareSwitchover'],
          { nodes: candidates, versions: [], staying, accept },
          ctx,
        ),
        requireRehearsed(deps, cluster, back, { nodes: [from], versions: [] }, ctx),
      ]);
      const consumers = await deps.system(cluster).consumers?.list(cluster, from, ctx);
      await switchover.prepare(cluster, from, candidates, ctx, staying);
      const overrides = await switchover.overrides?.(cluster, from, ctx);
      return (consumers ?? overrides) && { consumers, overrides };
    },
    settlePrimary: (input, ctx) =>
      settlePrimary(deps, input, ctx, Context.current().info.startToCloseTimeoutMs),
    startDowngrade: ({ cluster, to }, ctx) =>
      versionSwitchBy('by-last-node', deps.system(cluster)).lower(cluster, to, ctx),
    cancelDowngrade: ({ cluster }, ctx) =>
      versionSwitchBy('by-last-node', deps.system(cluster)).cancel(cluster, ctx),
    changeLevel: (input, ctx) => {
      const system = deps.system(input.cluster);
      return changeLevel(system, versionSwitchBy('by-command', system), input, ctx);
    },
    saveBackup: async ({ cluster, runId, name }, ctx) =>
      needed(deps.system(cluster), 'backup').save(cluster, await deps.backupFile(runId, name), ctx),
    writeReport: ({ state }) => deps.writeArtifacts(state),
  });

/** Another node may be away for a moment since the gates passed: its service was restarted, or a connection was cut. */
async function untilNotNeeded(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  node: NodeId,
  accept: readonly string[],
  timeoutMs: number,
  ctx: EffectContext,
): Promise<void> {
  const check = (): Promise<RollgateError | undefined> =>
    requireNotNeeded(deps, cluster, node, accept, ctx).then(
      () => undefined,
      (error: unknown) => {
        if (error instanceof RollgateError && error.code === 'GATE_HELD') return error;
        throw error;
      },
    );
  const details = (error?: RollgateError): object => ({ node, waitingFor: error?.message });
  const blocker = await pollInActivity(check, (error) => !error, { timeoutMs, pollMs: 500, details }, ctx);
  if (blocker) throw blocker;
}

/**
 * A node that is the only primary, or whose role cannot be learned, is not stopped outside a fence; nor one without
 * which no write would be acknowledged: another may have been lost since the gates were asked.
 */
async function requireNotNeeded(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  node: NodeId,
  accept: readonly string[],
  ctx: EffectContext,
): Promise<void> {
  const view = await deps.system(cluster).observe(cluster, ctx);
  const elsewhere = view.obstacles.find((o) => o.code === otherServer && o.node === node);
  if (elsewhere) {
    const remedy = `The node was not stopped. ${elsewhere.remedy}`;
    throw new RollgateError('IDENTITY_CHANGED', elsewhere.message, remedy);
  }
  const stop = findNode(view, node)?.stop;
  const role = valueOf(findNode(view, node)?.role ?? { kind: 'unknown', reason: 'not observed' });
  if (role === 'primary') {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `${node} became the primary after this step was planned`,
      'The node was not stopped. Retry the step to continue from the current state of the cluster.',
    );
  }
  if (role !== undefined) requireSameIdentity(view, node);
  const accepted = stop?.window !== undefined && accept.includes(stop.window.name);
  // A node that does not answer the worker may still be the standby that acknowledges commits.
  if ((role !== undefined || stop?.acknowledgesWrites) && stop?.verdict !== 'pass' && !accepted) {
    throw new RollgateError(
      'GATE_HELD',
      `${node} can no longer be stopped safely: ${stop?.evidence ?? 'its status is unavailable'}`,
      'The node was not stopped. Wait until the other nodes are healthy, then retry the step.',
    );
  }
  // A process that does not answer at all (it never became healthy) serves no client: stopping it is safe as
  // long as another node of its group is the primary.
  const hasOtherPrimary = groupOf(view, node)?.primaries.some((p) => p !== node) === true;
  if (role === undefined && !hasOtherPrimary) {
    throw new RollgateError(
      'NODE_UNHEALTHY',
      `could not determine the role of ${node}, and no other node in its replication group is known to be the primary`,
      'The node was not stopped. Make sure that the worker can reach the cluster, then retry the step.',
    );
  }
}

const groupOf = ({ groups }: ClusterView, node: NodeId): ClusterView['groups'][number] | undefined =>
  groups.find((g) => g.nodes.some((n) => n.id === node));

/** The server behind the node's address still belongs to the cluster of its primary. */
function requireSameIdentity(view: ClusterView, node: NodeId): void {
  const group = groupOf(view, node);
  const identityOf = (id: NodeId | undefined): string | undefined => {
    const seen = id === undefined ? undefined : findNode(view, id);
    return seen && valueOf(seen.identity);
  };
  const primary = group?.primaries.find((p) => p !== node);
  const [mine, theirs] = [identityOf(node), identityOf(primary)];
  // Without another primary there is nothing to compare with; a node that answers and hides its data is not stopped.
  if (primary === undefined || (mine !== undefined && mine === theirs)) return;
  throw new RollgateError(
    'IDENTITY_CHANGED',
    `the cluster identifier of ${node} (${mine ?? 'unknown'}) does not match that of primary ${primary} (${theirs ?? 'unknown'})`,
    `The node was not stopped. Correct the address of ${node} in the cluster file, then start a new run.`,
  );
}

async function requireServing(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const view = await deps.system(cluster).observe(cluster, ctx);
  const seen = findNode(view, node);
  const primaries = groupOf(view, node)?.primaries ?? [];
  // As a node is that starts alone, and has not been attached: what it took from clients would be lost.
  if (primaries.length > 1 && primaries.includes(node)) {
    throw new RollgateError(
      'NODE_UNHEALTHY',
      `cannot route client traffic to ${node} because multiple nodes are accepting writes: ${primaries.join(', ')}`,
      'Keep the node that clients have written to as the primary, and reconfigure any other primary as its replica. Then retry the step.',
    );
  }
  const unwell = seen ? whyUnhealthy(seen) : notKnown(`no status is available for ${node}`);
  if (!unwell) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    `cannot route client traffic to ${node}: ${unwell.observed}`,
    `Check the server log on ${node} and fix the problem. Then retry the step, or re-enable the node in the proxy manually.`,
  );
}

async function drain(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  node: NodeId,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<Drained> {
  const spec = nodeSpec(cluster, node);
  const router = deps.router(cluster);
  // A node that is out is drained again: of several routers the last may not have done its part.
  await router.drain(cluster, spec, ctx);
  const state = await verifyRouting(deps, cluster, node, ['drained', 'not-managed'], ctx);
  const { leadership } = deps.system(cluster);
  await leadership?.handOver(cluster, node, timeoutMs, ctx);
  return state === 'not-managed' && !leadership ? 'unnoticed' : undefined;
}

async function verifyRouting(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  node: NodeId,
  wanted: readonly string[],
  ctx: EffectContext,
): Promise<string> {
  const state = await deps.router(cluster).state(cluster, nodeSpec(cluster, node), ctx);
  if (wanted.includes(state)) return state;
  throw new RollgateError(
    'HOST_UNKNOWN',
    `the routing state of ${node} in the proxy is "${state}", expected "${wanted.join('" or "')}"`,
    'Check the connection pooler or load balancer. If the automatic retries also fail, retry the step.',
  );
}
