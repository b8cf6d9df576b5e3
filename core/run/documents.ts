import { kindOfSpec } from '../kinds/registry.js';
import type { RunSettings, ClusterSpec } from '../spec.js';
import type { RunState } from './state.js';
import type { Pair } from '../kinds/major-upgrade/migration.js';
import type { RunKind } from '../kinds/kind.js';

export type RunSpec = RunState['spec'];

/** Returns the document that holds the run's settings, such as `spec.upgrade` for a rolling upgrade. */
export const documentOf = (spec: RunSpec): RunSettings =>
  (spec as unknown as Readonly<Record<string, RunSettings>>)[kindOfSpec(spec).document] as RunSettings;

export const clustersOf = (spec: RunSpec): ClusterSpec[] =>
  'destination' in spec ? [spec.cluster, spec.destination] : [spec.cluster];

/** Returns the clusters of a run in the form that activities receive. */
export function clusterInputOf(spec: RunSpec): { cluster: ClusterSpec } | { pair: Pair } {
  const [, destination] = clustersOf(spec);
  return destination ? { pair: { source: spec.cluster, destination } } : { cluster: spec.cluster };
}

/** Extracts the spec of a run from the input of its workflow or its plan activity. */
export function specIn({ document, otherInput = {} }: RunKind, input: object): RunSpec {
  const pair = 'destination' in otherInput ? (input as { pair?: Pair }).pair : undefined;
  const values: Record<string, unknown> = {
    ...input,
    ...(pair && { cluster: pair.source, destination: pair.destination }),
  };
  const keys = ['cluster', document, ...Object.keys(otherInput)];
  return Object.fromEntries(keys.map((key) => [key, values[key]])) as unknown as RunSpec;
}
