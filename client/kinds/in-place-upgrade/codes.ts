import type { Codes } from '../../codes/explanation.js';

export const inPlaceCodes = {
  IN_PLACE_UNSUPPORTED: {
    means: 'The system does not support in-place major upgrades.',
    help: 'Omit `--method` to use a rolling upgrade.',
    see: 'docs/systems/postgres-in-place.md',
  },
  PAUSE_TOO_LONG: {
    means:
      'The predicted or actual write pause of an in-place major upgrade exceeded `cutover.maxWritePause`, so the run rolls back.',
    help: 'Raise the limit with `--max-write-pause`, or use a blue/green upgrade.',
    see: 'docs/systems/postgres-in-place.md',
  },
} as const satisfies Codes;
