import { describe } from 'vitest';
import { fullReleases } from '../releases/release.js';
import { testMajorTakeoverFrom, testTakeoverFrom } from './released-worker.js';

describe.each(fullReleases)('R-KEEP-2: the current worker finishes a run that %s started', (release) =>
  testTakeoverFrom(release, 'full'),
);

describe.each(fullReleases.slice(-1))('R-KEEP-2: the current worker cuts over what %s prepared', (release) =>
  testMajorTakeoverFrom(release, 'cutover'),
);
