import { etcdCrashes } from './etcd.js';
import { etcdGrowthCrashes } from './etcd-growth.js';
import { migrationCrashes } from './migration.js';
import { patroniCrashes } from './patroni.js';
import { postgresStorageCrashes } from './postgres-storage.js';
import { postgresGrowthCrashes } from './postgres-growth.js';
import { postgresCrashes } from './postgres.js';
import { shelfCrashes } from './shelf.js';
import { shelfNodeCrashes } from './shelf-nodes.js';
import type { CrashScenario } from './scenario.js';

export const crashScenarios: Readonly<Record<string, CrashScenario>> = {
  ...postgresCrashes(),
  ...postgresStorageCrashes(),
  ...postgresGrowthCrashes(),
  ...etcdCrashes(),
  ...etcdGrowthCrashes(),
  ...migrationCrashes(),
  ...shelfCrashes(),
  ...shelfNodeCrashes(),
};

/** Those that need the machines of `with-machines.sh`. */
export const machineCrashScenarios: Readonly<Record<string, CrashScenario>> = patroniCrashes();
