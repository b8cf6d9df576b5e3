import type { LaunchSpec } from '../../../core/index.js';
import { poll } from '../../util/poll.js';
import { restartedExternally, type StopOptions, stopTimedOut } from '../process.js';
import { appendToJournal, readJournal } from './journal.js';
import { guardedOps } from './guarded-ops.js';
import { type LocalNode, unknownState } from './layout.js';
import { inspectProcess, type ProcessFacts } from './process-facts.js';
import { findServer } from './running-process.js';

/** The server is never killed. The call fails if something else has restarted the server. */
export async function stopNode(local: LocalNode, launch: LaunchSpec, options: StopOptions): Promise<void> {
  const deadline = performance.now() + options.timeoutMs;
  const target = await findServer(local, launch);
  if (!target) return;

  const guarded = guardedOps(local, local.ctx);
  // Check the fencing token first, so that a superseded operation writes no journal entry.
  await guarded.claim();
  await journalOnce(local, target, launch);
  await guarded.signal(target, launch.stopSignal);
  const { pid, token } = target;
  const details = () => ({ node: local.node, waitingFor: 'stop', pid });
  const [facts, isEnough] = await poll(
    () => Promise.all([inspectProcess(pid), options.enough?.()]),
    ([facts, isEnough]) => facts?.token !== token || isEnough === true,
    { pollMs: options.pollMs, timeoutMs: deadline - performance.now(), soon: true, details },
    local.ctx,
  );
  if (facts?.token === token) {
    if (isEnough === true) return;
    throw stopTimedOut(local.node, pid, options.timeoutMs, launch.stopSignal, local.log);
  }
  const restarted = await findServer(local, launch);
  if (restarted) throw unknownState(local, restartedExternally(target, restarted));
}

/**
 * Records the stop before the signal is sent. A retry sends the signal again, which is harmless, but adds no
 * second journal entry for the same process.
 */
async function journalOnce(local: LocalNode, target: ProcessFacts, launch: LaunchSpec): Promise<void> {
  const detail = { signal: launch.stopSignal, pid: target.pid, process: target.token };
  const last = (await readJournal(local)).findLast((line) => line.action === 'stop');
  if (last?.detail['pid'] === detail.pid && last.detail['process'] === detail.process) return;
  await appendToJournal(local, { action: 'stop', detail });
}
