import { type EffectContext, type NodeId, nodeSpec, RollgateError } from '../../../../core/index.js';
import { withOnly } from '../../../../core/with-only.js';
import type { InPlaceJob } from '../../../../core/ports/in-place.js';
import { waitUntil } from '../../../util/poll.js';
import { encodeBaseline } from '../growth/baseline.js';
import { createGrowth } from '../growth/growth.js';
import type { GrowthDependencies } from '../growth/joiner.js';
import { withSlotLimit } from '../growth/with-slot-limit.js';
import { isPrimaryServer, isUnreachable } from '../server/primary.js';
import { upgradedCluster } from './host/index.js';
import { withUngatedClient } from './login-gate.js';
import { awaitCaughtUp } from './replication.js';
import { allFinished } from './state.js';
import type { Supervisor, Version } from './supervisor.js';

/** After this time, the activity is retried, and continues to wait. */
const startTimeoutMs = 60_000;
/** The run limits the pause by canceling the activity. */
const stopTimeoutMs = 3_600_000;

/** Controls servers that have no cluster manager, and therefore no automatic failover. */
export function createServiceSupervisor(deps: GrowthDependencies): Supervisor {
  const clusterOf = (job: InPlaceJob, version: Version) =>
    version === 'old' ? job.cluster : upgradedCluster(deps, job);
  const serviceOf = (job: InPlaceJob, id: NodeId, version: Version) => {
    const cluster = clusterOf(job, version);
    return { lifecycle: deps.host(nodeSpec(cluster, id)).lifecycle, launch: deps.launch(cluster, id) };
  };

  async function startNode(job: InPlaceJob, id: NodeId, version: Version, ctx: EffectContext): Promise<void> {
    const { lifecycle, launch } = serviceOf(job, id, version);
    await lifecycle.start(launch, ctx);
    const deadline = performance.now() + startTimeoutMs;
    const isReady = () =>
      withUngatedClient({ deps, job }, { id }, () => Promise.resolve(true)).catch(async (error: unknown) => {
        if (!isUnreachable(error) || performance.now() > deadline) throw error;
        if ((await lifecycle.status(launch, ctx)).kind !== 'stopped') return false;
        throw new RollgateError(
          'HOST_START_FAILED',
          `${id} exited shortly after it was started`,
          `Check the server log of ${id}.`,
        );
      });
    await waitUntil(isReady, { pollMs: 200, soon: true }, ctx);
  }

  const nothing = () => Promise.resolve();
  return {
    logsInAtStart: false,
    selectsSynchronousStandbys: () => Promise.resolve(false),
    suspendFailover: nothing,
    resumeFailover: nothing,
    switchTo: nothing,
    stop(job, id, version, ctx) {
      const { lifecycle, launch } = serviceOf(job, id, version);
      return lifecycle.stop(launch, { timeoutMs: stopTimeoutMs, pollMs: 10 }, ctx);
    },
    async start(job, { primary, replicas }, version, ctx) {
      await allFinished([primary, ...replicas].map((id) => startNode(job, id, version, ctx)));
      if (version === 'new' || primary !== job.layout.spare) return;
      await deps.sessions.withClient(job.cluster, primary, async (client) => {
        await client.query('SELECT pg_promote(false) WHERE pg_is_in_recovery()');
        await waitUntil(() => isPrimaryServer(client), { pollMs: 20 }, ctx);
      });
    },
    async rebuild(job, { node, members, slot, usesSlot, aliases, vacate, restoreFiles }, version, ctx) {
      const growth = withSlotLimit(createGrowth(deps, vacate), deps);
      const cluster = withOnly(clusterOf(job, version), [...members, node]);
      const slots = slot === undefined ? {} : { [node]: slot };
      const joining = {
        node,
        before: encodeBaseline({
          added: [],
          becomesSynchronous: false,
          slots,
          isSlotTemporary: !usesSlot,
          aliases,
        }),
      };
      await growth.fill(cluster, joining, ctx);
      await restoreFiles();
      await growth.start(cluster, joining, ctx);
      await awaitCaughtUp(deps.sessions, cluster, node, ctx);
      await growth.admit(cluster, joining, ctx);
    },
  };
}
