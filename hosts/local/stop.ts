import { setTimeout as sleep } from 'node:timers/promises';
import { type EffectContext, type LaunchSpec, RollgateError } from '../../core/index.js';
import { pauseAfter } from '../../core/soon.js';
import { appendToJournal, readJournal } from './journal.js';
import { lastStep } from './last-step.js';
import { type Layout, unknownState } from './layout.js';
import { locateProcess, processFacts, type ProcessFacts } from './running-process.js';

interface StopOptions {
  readonly timeoutMs: number;
  readonly pollMs: number;
  readonly enough?: () => Promise<boolean>;
}

/** Ask the node's process to stop, and wait until it is gone. */
export async function stopNode(
  now: () => Date,
  layout: Layout,
  launch: LaunchSpec,
  options: StopOptions,
  ctx: EffectContext,
): Promise<void> {
  const deadline = performance.now() + options.timeoutMs;
  const located = await locateProcess(layout, launch);
  if (located.kind === 'stopped') return;
  if (located.kind === 'unknown') throw unknownState(layout, located.reason);
  const target = located.process;

  const last = lastStep(layout, ctx);
  await last.claim();
  await journalOnce(now, layout, ctx, target, launch);
  await last.signal(target, launch.stopSignal);
  const asked = performance.now();
  for (;;) {
    const [facts, isEnough] = await Promise.all([processFacts(target.pid), options.enough?.()]);
    if (facts?.token !== target.token) break;
    if (isEnough === true) return;
    if (performance.now() >= deadline) throw timedOut(layout, target, launch, options);
    ctx.heartbeat({ node: layout.node, waitingFor: 'stop', pid: target.pid });
    await sleep(pauseAfter(performance.now() - asked, options.pollMs), undefined, { signal: ctx.signal });
  }
  const after = await locateProcess(layout, launch);
  if (after.kind === 'stopped') return;
  throw unknownState(
    layout,
    after.kind === 'unknown'
      ? after.reason
      : `process ${target.pid} exited, but something other than rollgate restarted the server as process ${after.process.pid}`,
  );
}

/**
 * The line is written before the signal, and once for a process: asked again after a crash, the same process gets
 * its signal again (harmless: it is the request it already has), but it is one stop.
 */
async function journalOnce(
  now: () => Date,
  layout: Layout,
  ctx: EffectContext,
  target: ProcessFacts,
  launch: LaunchSpec,
): Promise<void> {
  const detail = { signal: launch.stopSignal, pid: target.pid, process: target.token };
  const last = (await readJournal(layout)).findLast((line) => line.action === 'stop');
  if (last?.detail['pid'] === detail.pid && last.detail['process'] === detail.process) return;
  await appendToJournal(layout, ctx, now, { action: 'stop', detail });
}

function timedOut(
  layout: Layout,
  target: ProcessFacts,
  launch: LaunchSpec,
  options: StopOptions,
): RollgateError {
  return new RollgateError(
    'HOST_STOP_TIMED_OUT',
    `node ${layout.node}: process ${target.pid} is still running ${options.timeoutMs} ms after ${launch.stopSignal}; rollgate did not kill it`,
    `Check ${layout.log} to find out what is delaying the shutdown, then retry. Do not use SIGKILL unless you are prepared to rebuild the node.`,
  );
}
