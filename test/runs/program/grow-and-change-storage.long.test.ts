import { it } from 'vitest';
import { growAndChangeStorage } from './grow-and-change-storage.js';

it('R-FORM-5, R-MIG-6, R-SAGA-1: a service grows from one node to five, which then change their storage, under load', () =>
  growAndChangeStorage(['n1', 'n2', 'n3', 'n4', 'n5']));

it('R-FORM-5, R-MIG-6, R-SAGA-1: a service grows from one node to three, which then change their storage, under load', () =>
  growAndChangeStorage(['n1', 'n2', 'n3']));
