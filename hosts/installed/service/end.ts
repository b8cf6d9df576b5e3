import { RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { Machine } from '../machine.js';
import { must } from '../unknown.js';
import { asLatest, servicePid } from './run.js';

/** Stop a service that goes on without its node, as a supervisor does, and wait for its end. @throws HOST_STOP_TIMED_OUT */
export async function endService(machine: Machine, timeoutMs: number): Promise<void> {
  const { stop, name } = machine.runs;
  const runs = async (): Promise<boolean> => (await servicePid(machine)) > 0;
  // A unit between two starts has no process. Commands of a user may fail where nothing runs.
  if (machine.service.kind === 'command' && !(await runs())) return;
  must(machine, `stop ${name}`, await asLatest(machine, stop, timeoutMs));
  const { signal } = machine.ctx;
  if (await waitUntil(async () => !(await runs()), { pollMs: 100, timeoutMs }, { signal })) return;
  throw new RollgateError(
    'HOST_STOP_TIMED_OUT',
    `node ${machine.node}: service ${name} did not stop within ${timeoutMs} ms`,
    'Check the service log to find out what is delaying the shutdown, then retry.',
  );
}
