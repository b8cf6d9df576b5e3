import { isAcknowledged } from '../../core/risks.js';
import { documentOf, type Plan, type RunSpec } from '../../core/index.js';
import { kindOfSpec } from '../../core/kinds/registry.js';
import { messageWithNode } from '../../core/plan/describe.js';

/** Returns the names of the risks to acknowledge, or none if the plan also fails a check that `--accept` cannot waive. */
export function openRisks({ refusals }: Plan, input: RunSpec): readonly string[] {
  const { accept } = documentOf(input);
  const names = refusals.flatMap(({ acceptAs }) =>
    acceptAs === undefined || isAcknowledged(acceptAs, accept) ? [] : acceptAs,
  );
  return names.length === refusals.length ? [...new Set(names)] : [];
}

export function describeRisk({ refusals }: Plan, name: string): string {
  const checks = refusals.filter(({ acceptAs }) => acceptAs === name);
  const lines = new Set([...checks.map(messageWithNode), ...checks.map(({ remedy }) => `Fix: ${remedy}`)]);
  return [`\nRisk: ${name}`, ...lines].join('\n    ');
}

export function withAcknowledged<T extends RunSpec>(input: T, risks: readonly string[]): T {
  const document = documentOf(input);
  return { ...input, [kindOfSpec(input).document]: { ...document, accept: [...document.accept, ...risks] } };
}
