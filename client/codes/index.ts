import { etcdCodes } from './systems/etcd.js';
import { hostCodes } from './hosts.js';
import { majorUpgradeCodes } from '../kinds/major-upgrade/codes.js';
import { planCodes } from './plans.js';
import { postgresCodes } from './systems/postgres.js';
import { routingCodes } from './routing.js';
import { runCodes } from './runs.js';
import { taskCodes } from '../kinds/maintenance/codes.js';
import { valkeyCodes } from './systems/valkey.js';
import { vaultCodes } from './systems/vault.js';
import { programCodes } from './systems/program.js';

/**
 * The explanations of all built-in error and failed check codes. Adapters and plugins can define other codes.
 * `catalog.d.ts` derives the types `Code` and `RiskName` from these entries.
 */
export const codes = {
  ...runCodes,
  ...planCodes,
  ...hostCodes,
  ...taskCodes,
  ...postgresCodes,
  ...etcdCodes,
  ...valkeyCodes,
  ...vaultCodes,
  ...programCodes,
  ...majorUpgradeCodes,
  ...routingCodes,
};
