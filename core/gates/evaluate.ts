import { type GateContext, notKnown, type Observation } from './checks.js';
import { type Gate, type GateVerdict, requirement } from './gate.js';
import { checkGate } from './check-gate.js';

/**
 * Evaluates gates (health conditions) against an observation and returns their verdicts in the same order.
 * Evaluation fails closed: the verdict is `unknown` if the observation is missing or stale, or lacks a value
 * that the gate needs. See R-ROLL 3 in test/RULES.md.
 */
export function evaluateGates(
  gates: readonly Gate[],
  view: Observation | undefined,
  ctx: GateContext,
): GateVerdict[] {
  const freshness = checkFreshness(view, ctx);
  return gates.map((gate) => {
    const finding =
      freshness.kind === 'fresh' ? checkGate(gate, freshness.view, ctx) : notKnown(freshness.reason);
    return {
      name: gate.gate,
      node: 'node' in gate ? gate.node : undefined,
      verdict: finding.verdict,
      observed: finding.observed,
      required: requirement(gate, view?.positionUnit),
      at: ctx.now,
    };
  });
}

/** Whether every gate passed. An empty list does not count as a pass. */
export const allPass = (verdicts: readonly GateVerdict[]): boolean =>
  verdicts.length > 0 && verdicts.every((v) => v.verdict === 'pass');

/** Whether two lists have the same gates, nodes and verdicts, ignoring the observed values. */
export const sameVerdicts = (a: readonly GateVerdict[], b: readonly GateVerdict[]): boolean =>
  a.length === b.length &&
  a.every((left, i) => {
    const right = b[i];
    return left.name === right?.name && left.node === right.node && left.verdict === right.verdict;
  });

type Freshness =
  | { readonly kind: 'fresh'; readonly view: Observation }
  | { readonly kind: 'unusable'; readonly reason: string };

function checkFreshness(view: Observation | undefined, ctx: GateContext): Freshness {
  if (!view) {
    return {
      kind: 'unusable',
      reason: `could not read the cluster status: ${ctx.failure ?? 'unknown error'}`,
    };
  }
  const age = Date.parse(ctx.now) - Date.parse(view.observedAt);
  // An invalid timestamp yields NaN, which fails this comparison and is therefore never fresh.
  if (Math.abs(age) <= ctx.maxAgeMs) return { kind: 'fresh', view };
  if (Number.isNaN(age))
    return { kind: 'unusable', reason: `the cluster status has an invalid timestamp (${view.observedAt})` };
  const limit = `limit: ${ctx.maxAgeMs} ms`;
  return {
    kind: 'unusable',
    reason:
      age > 0
        ? `the cluster status is ${age} ms old (${limit})`
        : `the cluster status is timestamped ${-age} ms in the future (${limit}), which indicates clock skew`,
  };
}
