import { describe } from 'vitest';
import { earlierReleases } from '../releases/release.js';
import { testTakeoverFrom } from './released-worker.js';

describe.each(earlierReleases.slice(0, -1))(
  'R-KEEP-2: the current worker finishes what %s started',
  (release) => testTakeoverFrom(release, 'full'),
);
