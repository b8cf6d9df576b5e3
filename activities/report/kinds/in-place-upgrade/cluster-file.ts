import { stringify } from 'yaml';
import { duration } from '../../../../core/format.js';
import { apiVersion, type ClusterSpec } from '../../../../core/spec.js';

const asText = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : duration(ms));

/** Parsing turned the durations of windows and checks into numbers. */
export function renderClusterFile({ name, labels, windows, checks, ...others }: ClusterSpec): string {
  const spec = {
    ...others,
    windows: windows?.map((window) => ({ ...window, reserve: asText(window.reserve) })),
    checks: checks?.map((check) => ({
      ...check,
      delay: asText(check.delay),
      timeout: asText(check.timeout),
      interval: asText(check.interval),
    })),
  };
  return stringify(
    { apiVersion, kind: 'Cluster', metadata: { name, labels }, spec },
    { aliasDuplicateObjects: false },
  );
}
