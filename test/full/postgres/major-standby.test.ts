import { it } from 'vitest';
import { expectUpgradeUnderLoad } from '../../support/postgres/major-under-load.js';

it.each(['13.23', '14.23', '15.18', '16.14', '17.10'] as const)(
  'R-MIG-1, R-PROOF-1: a standby copy from %s to 18 stays equal through cutover, failback and a second cutover under load',
  (version) => expectUpgradeUnderLoad({ version, to: '18.4', from: 'standby' }),
);
