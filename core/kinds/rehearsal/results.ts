import { counted, formatMs, listed } from '../../format.js';
import {
  type Coverage,
  coverageLevels,
  type Finding,
  type Observation,
  type Results,
} from '../../ports/findings.js';

/** A problem with the cluster itself affects the whole workload, and comes first. */
const byShare = (a: Observation, b: Observation): number => (b.share ?? 2) - (a.share ?? 2);

export const mergeResults = (...parts: readonly Partial<Results>[]): Results => ({
  ...parts.reduce((all, part) => ({ ...all, ...part }), {}),
  findings: parts.flatMap(({ findings = [] }) => findings).sort(byShare),
  observations: parts.flatMap(({ observations = [] }) => observations).sort(byShare),
  notes: parts.flatMap(({ notes = [] }) => notes),
  unverified: parts.flatMap(({ unverified = [] }) => unverified),
  timings: parts.flatMap(({ timings = [] }) => timings),
  omitted: parts.reduce((sum, { omitted = 0 }) => sum + omitted, 0),
});

export function withoutIgnored(results: Results, subjects: readonly string[] = []): Results {
  const isIgnored = ({ kind, subject }: Finding): boolean =>
    kind !== 'upgrade-failed' && subjects.includes(subject);
  const ignored = results.findings.filter(isIgnored).map(({ subject }) => subject);
  if (ignored.length === 0) return results;
  return {
    ...results,
    findings: results.findings.filter((finding) => !isIgnored(finding)),
    notes: [...results.notes, `Ignored as requested: ${listed(ignored)}`],
  };
}

/** Adds a note on the subjects of `--ignore` that are not among the findings. */
export function withUnusedIgnores(results: Results, subjects: readonly string[] = []): Results {
  const unused = subjects.filter((name) => !results.findings.some(({ subject }) => subject === name));
  return mergeResults(results, {
    notes: unused.length > 0 ? [`No finding to ignore for ${listed(unused)}`] : [],
  });
}

export const uncertainResult = 'returns a different result, which may be due to an unspecified row order';

const maxInHistory = 50;

/** Returns the part that a workflow history may contain. */
export const withoutEvidence = (results: Results): Results => ({
  ...results,
  findings: results.findings.slice(0, maxInHistory).map((finding) => ({ ...finding, evidence: undefined })),
  omitted: results.omitted + Math.max(0, results.findings.length - maxInHistory),
  observations: [],
});

export const countFindings = ({ findings, omitted }: Results): number => findings.length + omitted;

export const shareAt = ({ parts }: Coverage, level: (typeof coverageLevels)[number]): number =>
  parts.reduce((sum, part) => (part.level === level ? sum + part.share : sum), 0);

/** Never rounds to 0% or 100%. */
export function formatShare(share: number): string {
  if (share > 1e-9 && share < 0.001) return '<0.1%';
  return share > 0.999 && share < 1 - 1e-9 ? '>99.9%' : `${Number((100 * share).toFixed(1))}%`;
}

export const levelNames = {
  executed: 'executed',
  planned: 'only planned',
  'not-covered': 'not covered',
} as const;

export const describeCoverage = (coverage: Coverage): string =>
  `${coverageLevels.map((level) => `${formatShare(shareAt(coverage, level))} ${levelNames[level]}`).join(', ')} (by ${coverage.basis === 'time' ? 'execution time' : 'number of calls'})`;

export const describeOutage = ({ measuredMs, estimatedMs }: NonNullable<Results['outage']>): string =>
  `${formatMs(measuredMs + estimatedMs)} (${formatMs(measuredMs)} measured, plus an estimate for replicas and services)`;

export const hasComparedStatements = ({ coverage }: Results): boolean =>
  coverage?.parts.some(({ level }) => level !== 'not-covered') === true;

/** Returns whether the workload has statements, but none of them could run. */
export const isComparisonEmpty = (results: Results): boolean =>
  (results.coverage?.parts.length ?? 0) > 0 && !hasComparedStatements(results);

export function verdictOf(results: Results): string {
  const count = countFindings(results);
  if (count > 0) return `${counted(count, 'finding')} to resolve before the upgrade`;
  const missing =
    results.coverage && hasComparedStatements(results) ? shareAt(results.coverage, 'not-covered') : undefined;
  if (missing === undefined) return 'no findings, but no statements were compared';
  if (missing > 0.05) return `no findings, but ${formatShare(missing)} of the workload was not covered`;
  return results.coverage?.parts.some(({ level }) => level === 'executed')
    ? 'no findings'
    : 'no findings, but the statements were only planned';
}
