import type { NodeId } from '../view.js';

/** A change made to a node. It becomes an event in the run's timeline. */
export interface NodeChange {
  readonly node: NodeId;
  /** Completes a sentence that starts with the node's name, unless `isSentence` is set. */
  readonly text: string;
  /** Whether `text` is a complete event text, such as "Promoted pg-2 to primary". */
  readonly isSentence?: true;
  /** When the change completed, in ISO 8601 format. Defaults to the time at which the call returned. */
  readonly at?: string;
}
