import { ofEtcd } from './etcd.js';
import type { Codes } from './explained.js';
import { ofMachines } from './machines.js';
import { ofMigrations } from './migrations.js';
import { ofPatroni } from './patroni.js';
import { ofPlans } from './plans.js';
import { ofPostgres } from './postgres.js';
import { ofRouting } from './routing.js';
import { ofRuns } from './runs.js';

/**
 * The explanations of all built-in error and failed check codes. Adapters and plugins can define other codes.
 */
export const codes: Codes = {
  ...ofRuns,
  ...ofPlans,
  ...ofMachines,
  ...ofPostgres,
  ...ofPatroni,
  ...ofEtcd,
  ...ofMigrations,
  ...ofRouting,
};
