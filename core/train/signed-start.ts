import { RollgateError } from '../errors.js';
import type { ClusterSpec } from '../spec.js';
import { shortList } from './text.js';

export const needsSignedStart = ({ policy }: ClusterSpec): boolean => policy?.preventSelfApproval === true;

export const unsignedStartRefusal = {
  code: 'POLICY_VIOLATED',
  message:
    'policy.preventSelfApproval requires a signed start, but a release train cannot sign its runs, even with --signing-key',
  remedy: 'Remove the cluster from the train, and start its run separately with --signing-key.',
} as const;

/** @throws `POLICY_VIOLATED` if a train could never start the run of one of its clusters. */
export function requireUnsignedStarts(clusters: readonly ClusterSpec[]): void {
  const names = clusters.filter(needsSignedStart).map((c) => c.name);
  const { code, message, remedy } = unsignedStartRefusal;
  if (names.length > 0) throw new RollgateError(code, `${shortList(names)}: ${message}`, remedy);
}
