import { expect, it } from 'vitest';
import { outcomeOf } from '../../core/index.js';
import { expectUpgraded } from './expect-upgraded.js';
import { upgradePostgres } from './upgrade.js';

it('R-ROLL-1: PostgreSQL is upgraded with user-defined commands only', async () => {
  const { state } = await upgradePostgres({
    by: 'commands',
    after: ({ cluster }, { state: ended }) => expectUpgraded(cluster, ended),
  });
  expect(outcomeOf(state)).toBe('completed');
  expect(state.writes).toMatchObject({ lost: 0 });
});
