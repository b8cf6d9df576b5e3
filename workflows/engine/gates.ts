import type { Code } from '../../core/codes.js';
import type { Gate, GateVerdict } from '../../core/gates/gate.js';
import { sealedGroups } from '../../core/gates/node-traits.js';
import type { Pair } from '../../core/kinds/major-upgrade/migration.js';
import type { Activities } from '../../core/run/all-activities.js';
import type { GateWait } from '../../core/run/activities.js';
import { verdictTexts } from '../../core/run/wording.js';
import type { ClusterSpec } from '../../core/spec.js';
import type { ClusterView, GroupId, NodeId } from '../../core/view.js';
import { act, actUrgently } from './activities.js';
import { failStep, now, StepObsolete } from './failure.js';
import { recordChanges, recordVerdicts, recordView } from './record.js';
import { interruptible, type Run } from './run.js';

/* The `awaitGates` activity returns intermediate verdicts, so that the run's status can show them. */

interface GateOptions {
  /** Completes "wait until …" in the Temporal UI and in the timeout error. */
  readonly what: string;
  readonly gates: readonly Gate[];
  /** The default is `timeouts.gate`. */
  readonly timeoutMs?: number;
  readonly node?: NodeId;
  /** Uses the short heartbeat timeout, so that a worker crash is detected quickly. */
  readonly urgent?: boolean;
  /**
   * For a major upgrade, the cluster that node gates check and the pair of clusters that replication gates
   * check.
   */
  readonly on?: { readonly cluster: ClusterSpec; readonly pair: Pair };
  /** Advice for the operator if the wait times out. The default is generic. */
  readonly remedy?: string;
}

/**
 * Waits until all gates pass on the same fresh observation, and returns that observation. A timeout fails the
 * step.
 */
export async function passGates(run: Run, options: GateOptions): Promise<ClusterView | undefined> {
  const call = options.urgent === true ? actUrgently : act;
  let input = buildGateInput(run, options);
  const limitMs = input.timeoutMs;
  const startedAt = Date.now();
  for (;;) {
    const wait = await interruptible(run, () => call('awaitGates', `Wait until ${options.what}`, input));
    // A major upgrade observes two clusters and does not track the progress of their nodes.
    if (wait.view && !options.on) recordView(run, wait.view);
    recordVerdicts(run, wait.verdicts, wait.result !== 'timed-out');
    if (wait.result === 'passed') return wait.view;
    if (wait.result === 'timed-out') failOnTimeout(run, wait, options);
    // If a group has lost its primary or a replica has the wrong upstream, abandon the step. The next loop
    // iteration fixes the roles and selects it again. A critical section, such as a switchover, is never
    // abandoned.
    const reason = run.shielded ? undefined : run.procedure.whyReconcileFirst?.(run, wait.view);
    if (reason !== undefined) throw new StepObsolete(reason);
    for (const group of sealedGroups(wait.view)) await unseal(run, group);
    const timeoutMs = Math.max(0, limitMs - (Date.now() - startedAt));
    // `reported` lets the activity wait for different verdicts. `held` carries over how long the nodes have
    // been healthy, so that soak periods do not restart.
    input = { ...input, timeoutMs, reported: wait.verdicts, held: wait.held };
  }
}

/** Unseals the nodes that were restarted outside the run, which would otherwise never pass a gate. */
export async function unseal(run: Run, group: GroupId): Promise<void> {
  const { poll, timeouts } = run.settings;
  const scheduledAt = now();
  const input = { ...run.target, group, pollMs: poll, stopMs: timeouts.stop, startMs: timeouts.start };
  const { did: changes } = await act('settlePrimary', `Unseal the nodes of group ${group}`, input);
  recordChanges(run, 'step', changes, scheduledAt);
}

/** With `timeoutMs: 0`, the activity checks only once. */
export const buildGateInput = (
  run: Run,
  { gates, timeoutMs = run.settings.timeouts.gate, on }: Pick<GateOptions, 'gates' | 'timeoutMs' | 'on'>,
): Parameters<Activities['awaitGates']>[0] => ({
  ...run.target,
  ...on,
  gates: gates.map((gate) =>
    gate.gate === 'no-obstacles'
      ? {
          ...gate,
          accepted: [...gate.accepted, ...expectedBlockers(run)],
          primaryStays:
            gate.primaryStays ??
            run.state.plan?.growth?.primaryStays ??
            (run.procedure.keepsPrimary?.(run) || undefined),
          ...(run.procedure.appliesSettings && { appliesSettings: true as const }),
        }
      : gate,
  ),
  drained: drainedNodes(run),
  timeoutMs,
  pollMs: run.settings.poll,
  maxAgeMs: run.settings.maxObservationAge,
  reported: [],
});

const unmetText = ({ name, verdict, observed, required }: GateVerdict): string =>
  `gate ${name} ${verdictTexts[verdict]}: ${observed} (required: ${required})`;

function failOnTimeout(
  { procedure, settings }: Run,
  { verdicts, view }: GateWait,
  { what, timeoutMs = settings.timeouts.gate, node, remedy }: GateOptions,
): never {
  const unmet = verdicts.filter((v) => v.verdict !== 'pass');
  // A blocker on the node, such as missing WAL, explains why it does not catch up.
  const causes = (view?.obstacles ?? [])
    .filter((o) => o.node === node && o.acceptAs === undefined && unmet.some((v) => v.name === 'caught-up'))
    .map((o) => `${o.code}: ${o.message}`);
  failStep(
    'GATE_HELD',
    `timed out after ${timeoutMs} ms waiting until ${what}: ${[...unmet.map(unmetText), ...causes].join('; ')}`,
    remedy ??
      procedure.gateRemedy ??
      'Check the logs of the affected nodes. Fix the problem and retry the step, or roll back or abort the run.',
    node,
  );
}

export function requirePass(run: Run, verdict: GateVerdict, code: Code, remedy: string): void {
  recordVerdicts(run, [verdict]);
  if (verdict.verdict !== 'pass') {
    failStep(code, unmetText(verdict), remedy, verdict.node);
  }
}

/** Returns the blockers caused by the run's own temporary overrides. Gates ignore them. */
const expectedBlockers = ({ state }: Run): string[] => state.borrowed.flatMap((b) => b.opens ?? []);

const drainedNodes = (run: Run): NodeId[] =>
  run.state.borrowed.flatMap((b) => (b.kind === 'routing' && b.node !== undefined ? [b.node] : []));
