import { describe } from 'vitest';
import { fullReleases } from '../releases/release.js';
import { testTakeoverFrom } from './released-worker.js';

describe.each(fullReleases)('R-KEEP-2: the current worker finishes a run that %s started', (release) =>
  testTakeoverFrom(release, 'full'),
);
