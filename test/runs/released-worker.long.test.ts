import { describe } from 'vitest';
import { earlierReleases } from '../releases/release.js';
import { testMajorTakeoverFrom, testTakeoverFrom } from './released-worker.js';

describe.each(earlierReleases.slice(-1))(
  'R-KEEP-2: the current worker finishes what %s started',
  (release) => {
    testTakeoverFrom(release, 'full');
    testMajorTakeoverFrom(release, 'cutover');
  },
);
