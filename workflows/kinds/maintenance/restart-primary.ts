import { primaryRestartGates } from '../../../core/kinds/maintenance/gates.js';
import { withoutDelayed } from '../../../core/special-replicas.js';
import { type ClusterView, findNode, type NodeId, valueOf } from '../../../core/view.js';
import { act, actPersistently } from '../../engine/activities.js';
import { requireCanary, sendCanary } from '../../engine/canary.js';
import { failStep, now, StepObsolete } from '../../engine/failure.js';
import { passGates } from '../../engine/gates.js';
import { addEvent, progressOf, recordChanges } from '../../engine/record.js';
import { type Run, shielded } from '../../engine/run.js';
import { ensureProbe } from '../../engine/safeguards.js';
import { overrideSettings, restoreSettings } from '../../engine/saga.js';
import { startChange } from '../../engine/windows.js';
import { reconcilePrimary } from '../../nodes/reconcile-primary.js';
import { preflightRestart } from '../../nodes/restarts.js';
import { allowedVersions, plannedSpecialReplicas } from '../../nodes/upgrade-node.js';
import { checkNodeFacts } from '../../engine/node-facts.js';

/** Restarts the primary without a switchover, and verifies that it replicates to the other nodes again. */
export async function restartPrimary(run: Run, node: NodeId, view: ClusterView): Promise<void> {
  const { settings, state } = run;
  const progress = progressOf(run, node);
  const { group, to } = progress;
  const replicas = state.nodes.filter((n) => n.group === group && n.id !== node).map(({ id }) => id);
  const gates = primaryRestartGates({ node, group, to, replicas, versions: allowedVersions(run) }, settings);
  progress.startedAt ??= now();
  const before = await passGates(run, {
    what: `primary ${node} can be restarted safely`,
    node,
    gates: gates.before,
  });
  const process = primaryProcess(before ?? view, node);
  if (!process) throw new StepObsolete(`${node} is no longer the primary`);
  await preflightRestart(run, node);
  await checkNodeFacts(run, node);
  if (settings.probe.enabled) await ensureProbe(run, 'Ensure that the write probe is running');
  const overrides = await act('preparePrimaryRestart', `Prepare the restart of primary ${node}`, {
    ...run.target,
    node,
  });
  await overrideSettings(run, overrides, true);

  await stopAndStart(run, node, process);

  const what = `${node} is the primary and its replicas have caught up`;
  await passGates(run, { what, node, timeoutMs: settings.timeouts.rejoin, gates: gates.started });
  const current = withoutDelayed(replicas, plannedSpecialReplicas(run));
  requireCanary(run, await sendCanary(run, `restarted/${node}`, node, current), node, node);
  await restoreSettings(run);
  const timeoutMs = settings.timeouts.gate + settings.soak;
  await passGates(run, {
    what: `${node} has been healthy for ${settings.soak} ms`,
    node,
    timeoutMs,
    gates: gates.soak,
  });
}

interface PrimaryProcess {
  readonly epoch: number;
  readonly startedAt: string;
}

function primaryProcess(view: ClusterView, node: NodeId): PrimaryProcess | undefined {
  const observed = findNode(view, node);
  if (!observed || valueOf(observed.role) !== 'primary') return undefined;
  const [epoch, startedAt] = [valueOf(observed.epoch), valueOf(observed.startedAt)];
  return epoch === undefined || startedAt === undefined ? undefined : { epoch, startedAt };
}

/** Operator requests are deferred until the group has a primary again. */
async function stopAndStart(run: Run, node: NodeId, process: PrimaryProcess): Promise<void> {
  const { timeouts, poll } = run.settings;
  const { group } = progressOf(run, node);
  const failure = await startChange(run, node, (limit) =>
    shielded(run, async () => {
      const scheduledAt = now();
      addEvent(run, 'step', `Restarting primary ${node} in place`, node);
      const result = await actPersistently('restartPrimary', `Restart primary ${node}`, {
        ...run.target,
        ...limit,
        ...process,
        node,
        group,
        asides: plannedSpecialReplicas(run),
        stopMs: timeouts.stop,
        startMs: timeouts.start,
        waitMs: timeouts.start,
        pollMs: Math.min(poll, 20),
      });
      recordChanges(run, 'step', result.did, scheduledAt);
      if (result.primary === undefined) await reconcilePrimary(run, group);
      return result.refused;
    }),
  );
  // A restart can succeed despite an error, so the observation decides.
  const restarted = primaryProcess(await act('observeCluster', 'Check the cluster status', run.target), node);
  if (!restarted || restarted.startedAt === process.startedAt)
    failStep(
      failure?.code ?? 'NODE_UNHEALTHY',
      `${node} did not restart as the primary${failure ? `: ${failure.message}` : ''}`,
      failure?.remedy ?? `Check the server log on ${node}, then retry the step.`,
      node,
    );
  addEvent(
    run,
    'step',
    `Restarted primary ${node}${failure ? `, after an error: ${failure.message}` : ''}`,
    node,
  );
}
