import { etcdCodes } from './systems/etcd.js';
import { hostCodes } from './hosts.js';
import { planCodes } from './plans.js';
import { postgresCodes } from './systems/postgres.js';
import { routingCodes } from './routing.js';
import { runCodes } from './runs.js';
import { valkeyCodes } from './systems/valkey.js';
import { vaultCodes } from './systems/vault.js';
import { kindCodes } from '../kinds/registry.js';
import type { ErrorCode } from '../../core/errors.js';
import type { CodeExplanation } from './explanation.js';
import { programCodes } from './systems/program.js';

/**
 * Adapters and plugins can define other codes. `catalog.d.ts` derives the types `Code` and `RiskName` from
 * these entries.
 */
export const codes = {
  ...runCodes,
  ...planCodes,
  ...hostCodes,
  ...postgresCodes,
  ...etcdCodes,
  ...valkeyCodes,
  ...vaultCodes,
  ...kindCodes,
  ...programCodes,
  ...routingCodes,
} satisfies Record<ErrorCode, CodeExplanation>;
