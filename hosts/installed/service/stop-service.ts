import { RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { InstalledNode } from '../node.js';
import { requireSuccess } from '../errors.js';
import { runGuarded, servicePid } from './run.js';

/**
 * Stops a service that outlives its server, such as Patroni, and waits for it to exit.
 * @throws HOST_STOP_TIMED_OUT
 */
export async function stopService(host: InstalledNode, timeoutMs: number): Promise<void> {
  const { stop, name } = host.manager;
  const isRunning = async (): Promise<boolean> => (await servicePid(host)) > 0;
  // A custom stop command may fail if nothing is running. A systemd unit is always stopped, because it may be
  // between two automatic restarts.
  if (host.service.kind === 'command' && !(await isRunning())) return;
  requireSuccess(host, `stop ${name}`, await runGuarded(host, stop, timeoutMs));
  const { signal } = host.ctx;
  if (await waitUntil(async () => !(await isRunning()), { pollMs: 100, timeoutMs }, { signal })) return;
  throw new RollgateError(
    'HOST_STOP_TIMED_OUT',
    `node ${host.node}: service ${name} did not stop within ${timeoutMs} ms`,
    'Check the service log to find out what is delaying the shutdown, then retry.',
  );
}
