import type { InPlaceLayout, InPlaceView } from '../../ports/in-place.js';
import type { ClusterSpec } from '../../spec.js';

export interface InPlacePlan extends Pick<InPlaceView, 'unfinished'> {
  readonly layout: InPlaceLayout;
  /** The cluster's definition after the upgrade. */
  readonly upgraded: ClusterSpec;
}

export interface InPlaceState {
  /**
   * - `unchanged`: The old version accepts writes, and there is nothing to discard.
   * - `staged`: The old version accepts writes, but the hosts may have changes to discard.
   * - `undecided`: The cutover has started, and only the hosts know which version must accept writes.
   * - `opened`: The new version accepts writes.
   */
  stage: 'unchanged' | 'staged' | 'undecided' | 'opened';
  /** Set during the planned outage, but not during a recovery from it. */
  isConverting?: true;
  /** The write pause that the trial predicted, in milliseconds. */
  predictedMs?: number;
  /** The time from pausing the clients to resuming them on the new version, in milliseconds. */
  pausedMs?: number;
  /** Set if an operator has skipped the failed refresh step. */
  skipsRefresh?: true;
}

export const isOfMajor = (version: string | undefined, major: string): boolean =>
  version?.split('.')[0] === major;
