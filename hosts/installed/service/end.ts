import { setTimeout as sleep } from 'node:timers/promises';
import { type EffectContext, RollgateError } from '../../../core/index.js';
import type { Machine } from '../machine.js';
import { must } from '../unknown.js';
import { asLatest } from './run.js';

/** Stop a service that goes on without its node, as a supervisor does, and wait for its end. @throws HOST_STOP_TIMED_OUT */
export async function endService(machine: Machine, timeoutMs: number, ctx: EffectContext): Promise<void> {
  const { process, stop, name } = machine.runs;
  const runs = async (): Promise<boolean> => {
    const answer = await machine.asLogin(process.text, process.args, ctx);
    return Number(must(machine, `get the process ID of service ${name}`, answer).stdout.toString('utf8')) > 0;
  };
  // A unit between two starts has no process. Commands of a user may fail where nothing runs.
  if (machine.service.kind === 'command' && !(await runs())) return;
  must(machine, `stop ${name}`, await asLatest(machine, stop, ctx, timeoutMs));
  const deadline = performance.now() + timeoutMs;
  while (await runs()) {
    if (performance.now() >= deadline) {
      throw new RollgateError(
        'HOST_STOP_TIMED_OUT',
        `node ${machine.node}: service ${name} did not stop within ${timeoutMs} ms`,
        'Check the service log to find out what is delaying the shutdown, then retry.',
      );
    }
    await sleep(100, undefined, { signal: ctx.signal });
  }
}
