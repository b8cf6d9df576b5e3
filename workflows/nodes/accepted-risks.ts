import type { AcceptedRisks } from '../../core/run/activities.js';
import type { Run } from '../engine/run.js';

/** No risk may block a rollback. */
export const acceptedRisks = ({ state, settings }: Run): AcceptedRisks =>
  state.direction === 'back' ? {} : { accept: settings.accept };
