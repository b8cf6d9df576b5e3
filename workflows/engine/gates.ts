import type { Gate, GateVerdict } from '../../core/gates/gate.js';
import type { Pair } from '../../core/kinds/major-upgrade/migration.js';
import type { Activities } from '../../core/run/activities.js';
import { verdictTexts } from '../../core/run/wording.js';
import type { ClusterSpec } from '../../core/spec.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { act, actUrgently } from './activities.js';
import { failStep, Overtaken } from './failure.js';
import { recordVerdicts, remember } from './record.js';
import { interruptible, type Run } from './run.js';

interface Wait {
  /** Completes "wait until …" in the Temporal UI and in the timeout error. */
  readonly what: string;
  readonly gates: readonly Gate[];
  /** The default is `timeouts.gate`. */
  readonly timeoutMs?: number;
  readonly node?: NodeId;
  readonly urgent?: boolean;
  /** In a migration: the cluster of the servers that gates ask about, and the pair of the streams. */
  readonly on?: { readonly cluster: ClusterSpec; readonly pair: Pair };
  /** What an operator does about a gate that holds; default: what is true of all. */
  readonly remedy?: string;
}

/**
 * Wait until every gate passes on one fresh observation; then that observation is returned.
 * A gate that does not pass within `timeoutMs` fails the step: time never opens a gate.
 */
export async function passGates(run: Run, options: Wait): Promise<ClusterView | undefined> {
  const call = options.urgent === true ? actUrgently : act;
  let input = waitFor(run, options);
  const limitMs = input.timeoutMs;
  const began = Date.now();
  for (;;) {
    const wait = await interruptible(run, () => call('awaitGates', `Wait until ${options.what}`, input));
    // A migration has the nodes of two clusters, and changes none of them.
    if (wait.view && !options.on) remember(run, wait.view);
    recordVerdicts(run, wait.verdicts, wait.result !== 'timed-out');
    if (wait.result === 'passed') return wait.view;
    if (wait.result === 'timed-out') refuse(run, wait.verdicts, options);
    // The next turn of the loop puts that right, and then comes back to this step.
    const reason = run.shielded ? undefined : run.procedure.whyReconcileFirst?.(run, wait.view);
    if (reason !== undefined) throw new Overtaken(reason);
    const timeoutMs = Math.max(0, limitMs - (Date.now() - began));
    input = { ...input, timeoutMs, reported: wait.verdicts, held: wait.held };
  }
}

/** What the waiter is given. With `timeoutMs: 0` it looks once. */
export const waitFor = (
  run: Run,
  { gates, timeoutMs = run.settings.timeouts.gate, on }: Pick<Wait, 'gates' | 'timeoutMs' | 'on'>,
): Parameters<Activities['awaitGates']>[0] => ({
  ...run.target,
  ...on,
  gates: gates.map((gate) =>
    gate.gate === 'no-obstacles'
      ? {
          ...gate,
          accepted: [...gate.accepted, ...opened(run)],
          primaryStays: run.state.plan?.growth?.primaryStays,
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

function refuse(
  { procedure, settings }: Run,
  verdicts: readonly GateVerdict[],
  { what, timeoutMs = settings.timeouts.gate, node, remedy }: Wait,
): never {
  const held = verdicts.filter((v) => v.verdict !== 'pass');
  failStep(
    'GATE_HELD',
    `timed out after ${timeoutMs} ms waiting until ${what}: ${held.map(unmetText).join('; ')}`,
    remedy ?? procedure.remedyOfGate ?? 'Fix the problem and retry the step, or roll back or abort the run.',
    node,
  );
}

/** Fail the step unless the single verdict of an activity is a pass. */
export function requirePass(run: Run, verdict: GateVerdict, code: string, remedy: string): void {
  recordVerdicts(run, [verdict]);
  if (verdict.verdict !== 'pass') {
    failStep(code, unmetText(verdict), remedy, verdict.node);
  }
}

/** Obstacles that are there only because the run has borrowed a setting. */
const opened = ({ state }: Run): string[] => state.borrowed.flatMap((b) => b.opens ?? []);

/** Nodes that this run keeps out of client routing. */
const drainedNodes = (run: Run): NodeId[] =>
  run.state.borrowed.flatMap((b) => (b.kind === 'routing' && b.node !== undefined ? [b.node] : []));
