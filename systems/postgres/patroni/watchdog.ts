import type { Errand, NodeId } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';

const endIt = program(import.meta.url, './end-maintenance.sh');

export const errandName = (scope: string, node: NodeId): string =>
  `patroni-${scope}-${node}`.replaceAll(/[^A-Za-z0-9.-]/g, '-');

/** How long nobody may have worked on a switchover before the machines of the cluster end its maintenance mode, ms. */
export const patienceMs = 20_000;

export const endMaintenanceErrand = (scope: string, node: NodeId, dataDir: string): Errand => ({
  name: errandName(scope, node),
  afterMs: patienceMs,
  script: endIt,
  args: [dataDir, scope, node],
});
