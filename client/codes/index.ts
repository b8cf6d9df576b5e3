import { etcdCodes } from './etcd.js';
import { hostCodes } from './hosts.js';
import { patroniCodes } from './patroni.js';
import { planCodes } from './plans.js';
import { postgresCodes } from './postgres.js';
import { routingCodes } from './routing.js';
import { runCodes } from './runs.js';
import { valkeyCodes } from './valkey.js';
import { vaultCodes } from './vault.js';
import { kindCodes } from '../kinds/registry.js';
import type { ErrorCode } from '../../core/errors.js';
import type { CodeExplanation } from './explanation.js';

/**
 * The explanations of all built-in error and failed check codes. Adapters and plugins can define other codes.
 * `catalog.d.ts` derives the types `Code` and `RiskName` from these entries.
 */
export const codes = {
  ...runCodes,
  ...planCodes,
  ...hostCodes,
  ...postgresCodes,
  ...patroniCodes,
  ...etcdCodes,
  ...valkeyCodes,
  ...vaultCodes,
  ...kindCodes,
  ...routingCodes,
} satisfies Record<ErrorCode, CodeExplanation>;
