import type { Watchdog, NodeId } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';

/* This watchdog ends Patroni's maintenance mode if the worker abandons a switchover. */

const script = loadScript(import.meta.url, './end-maintenance.sh');

export const watchdogName = (scope: string, node: NodeId): string =>
  `patroni-${scope}-${node}`.replaceAll(/[^A-Za-z0-9.-]/g, '-');

/** The watchdog fires if no worker has renewed it for this long. */
export const watchdogTimeoutMs = 20_000;

export const maintenanceWatchdog = (scope: string, node: NodeId, dataDir: string): Watchdog => ({
  name: watchdogName(scope, node),
  afterMs: watchdogTimeoutMs,
  script,
  args: [dataDir, scope, node],
});
