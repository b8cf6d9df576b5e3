import { test } from 'vitest';
import { tryTemplate } from '../../support/adapter-template.js';

// The one in Python, which not every machine has: test/full.
test.each(['bash', 'typescript', 'go'])(
  'R-OWN-1: the adapter that is written in %s answers as it is, for a service that is made up',
  tryTemplate,
);
