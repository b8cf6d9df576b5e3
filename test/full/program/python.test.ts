import { test } from 'vitest';
import { verifyTemplate } from '../../support/adapter-template.js';

test('R-OWN-1: the Python adapter template works unmodified', () => verifyTemplate('python'));
