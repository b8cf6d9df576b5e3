import { test } from 'vitest';
import { tryTemplate } from '../../support/adapter-template.js';

test('R-OWN-1: the Python adapter template works unmodified', () => tryTemplate('python'));
