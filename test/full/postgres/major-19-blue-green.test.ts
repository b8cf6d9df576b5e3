import { describe, it } from 'vitest';
import { debianVersion } from '../../../lab/postgres/binaries.js';
import { expectUpgradeUnderLoad } from '../../support/postgres/major-under-load.js';

const to = await debianVersion(19);

describe.each(['14.23', '18.4'] as const)('from %s to 19', (version) => {
  it.each(['rows', 'standby'] as const)('upgrades blue/green, copying from %s', (from) =>
    expectUpgradeUnderLoad({ version, to, from }),
  );
});
