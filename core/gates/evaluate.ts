import { type Finding, type GateContext, notKnown, type Observation } from './checks.js';
import { type Gate, type GateVerdict, requirement } from './gate.js';
import { checkGate } from './check-gate.js';

/**
 * Returns the verdicts in the order of `gates`. Evaluation fails closed: the verdict is `unknown` if the
 * observation is missing or stale, or lacks a value that the gate needs. See R-ROLL 3 in test/RULES.md.
 */
export function evaluateGates(
  gates: readonly Gate[],
  view: Observation | undefined,
  ctx: GateContext,
): GateVerdict[] {
  const evaluate = (gate: Gate): Finding =>
    view
      ? (whyStale(view, ctx) ?? checkGate(gate, view, ctx))
      : notKnown(`could not read the cluster status: ${ctx.failure ?? 'unknown error'}`);
  return gates.map((gate) => {
    const finding = evaluate(gate);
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

export const allPass = (verdicts: readonly GateVerdict[]): boolean =>
  verdicts.length > 0 && verdicts.every((v) => v.verdict === 'pass');

export const sameVerdicts = (a: readonly GateVerdict[], b: readonly GateVerdict[]): boolean =>
  a.length === b.length &&
  a.every((left, i) => {
    const right = b[i];
    return left.name === right?.name && left.node === right.node && left.verdict === right.verdict;
  });

function whyStale(view: Observation, ctx: GateContext): Finding | undefined {
  const age = Date.parse(ctx.now) - Date.parse(view.observedAt);
  // An invalid timestamp yields NaN, which fails this comparison and is therefore never fresh.
  if (Math.abs(age) <= ctx.maxAgeMs) return undefined;
  if (Number.isNaN(age)) return notKnown(`the cluster status has an invalid timestamp (${view.observedAt})`);
  const limit = `limit: ${ctx.maxAgeMs} ms`;
  return notKnown(
    age > 0
      ? `the cluster status is ${age} ms old (${limit})`
      : `the cluster status is timestamped ${-age} ms in the future (${limit}), which indicates clock skew`,
  );
}
