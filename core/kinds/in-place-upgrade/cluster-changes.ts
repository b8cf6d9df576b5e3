import type { InPlaceRunState } from './types.js';
import type { RunState } from '../../run/state.js';
import type { ClusterSpec } from '../../spec.js';

export const changedCluster = (state: RunState): ClusterSpec | undefined =>
  state.kind === 'InPlaceUpgrade' && clusterChanges(state).length > 0
    ? state.plan?.inPlace?.upgraded
    : undefined;

export const clusterChanges = ({ inPlace, spec, plan }: InPlaceRunState): string[] =>
  inPlace.stage === 'opened' ? differences(spec.cluster, plan?.inPlace?.upgraded, 'spec') : [];

const isCollection = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

function differences(before: unknown, after: unknown, path: string): string[] {
  if (!isCollection(before) || !isCollection(after))
    return before === after ? [] : [`${path}: ${after === undefined ? '(remove)' : JSON.stringify(after)}`];
  return Object.keys({ ...before, ...after }).flatMap((key) =>
    differences(before[key], after[key], Array.isArray(after) ? `${path}[${key}]` : `${path}.${key}`),
  );
}
