import type { Errand, NodeId } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';

/*
 * Defines the watchdog, a timer on each host that ends Patroni's maintenance mode if the worker abandons a
 * switchover.
 */

const script = program(import.meta.url, './end-maintenance.sh');

export const errandName = (scope: string, node: NodeId): string =>
  `patroni-${scope}-${node}`.replaceAll(/[^A-Za-z0-9.-]/g, '-');

/** The watchdog fires if no worker has renewed it for this long. */
export const patienceMs = 20_000;

export const endMaintenanceErrand = (scope: string, node: NodeId, dataDir: string): Errand => ({
  name: errandName(scope, node),
  afterMs: patienceMs,
  script,
  args: [dataDir, scope, node],
});
