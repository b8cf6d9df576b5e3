import type { MigrationPhase } from './state.js';

export const sideName = (side: string): string => (side === 'destination' ? 'target' : side);

export const phaseDescriptions: Readonly<Record<MigrationPhase, string>> = {
  preflight: 'running preflight checks',
  exporting: 'preparing the initial copy',
  bootstrapping: 'building the target cluster',
  'validating-export': 'validating the initial copy',
  'dual-writing': 'replicating changes to the target',
  'validating-cutover': 'validating the data before the cutover',
  'awaiting-approval': 'ready for the cutover',
  'cutting-over': 'moving writes to the target',
  observing: 'monitoring the target',
  accepted: 'upgrade finalized',
  'cut-back': 'rolled back to the source',
  discarded: 'upgrade discarded',
};
