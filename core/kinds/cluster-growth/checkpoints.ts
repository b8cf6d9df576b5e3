import type { DataMode, ModeRecord } from '../../ports/node/data.js';

/** The checkpoints of a node that joins, in order, each with the mode of its data (R-FORM 2, 3). */
export const checkpoints = {
  clearing: 'preparing',
  cleared: 'preparing',
  filled: 'seeded',
  'caught-up': 'seeded',
  admitted: 'cluster',
  proven: 'cluster',
} as const satisfies Record<string, DataMode>;

export type Checkpoint = keyof typeof checkpoints;

const order = Object.keys(checkpoints);

/** A checkpoint of a formation has reached none of these. */
export const hasReached = (record: ModeRecord | undefined, checkpoint: Checkpoint): boolean =>
  order.indexOf(record?.checkpoint ?? '') >= order.indexOf(checkpoint);

/** Whether a growth, of whichever run, has begun with the node and not finished. */
export const isBegun = (record: ModeRecord | undefined): boolean =>
  hasReached(record, 'clearing') && !hasReached(record, 'admitted');
