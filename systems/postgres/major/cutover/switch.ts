import type { MigrationFacet } from '../../../../core/index.js';
import type { Sessions } from '../../server/sessions.js';
import { cutOver, openSides } from './cut-over.js';
import { fence } from './fence.js';
import { unfence } from './unfence.js';

/** How the writes go over from one side to the other; the same both ways. */
export function createSwitch(sessions: Sessions): SwitchFacet {
  return {
    fence: (pair, direction, options, ctx) => fence(sessions, pair, direction, options, ctx),
    unfence: (pair, direction, ctx) => unfence(sessions, pair, direction, ctx),
    cutOver: (pair, direction, held, validation, ctx) =>
      cutOver(sessions, pair, direction, held, validation, ctx),
    open: (pair) => openSides(sessions, pair),
  };
}

export type SwitchFacet = Pick<MigrationFacet, 'fence' | 'unfence' | 'cutOver' | 'open'>;
