import { setTimeout as delay } from 'node:timers/promises';
import { Connection } from '@temporalio/client';
import { searchAttributes } from '../../../core/index.js';
import { trainAttribute } from '../../../core/train/state.js';
import { registerSearchAttributes } from '../../../adapters/temporal/connection.js';
import { freePort } from '../../free-port.js';
import { startTemporal } from '../../temporal.js';
import { withoutFaults } from '../stage.js';
import { cases, type Meter } from './cases.js';

/*
 * Counts billable actions with the `action` metric of a Temporal server. Each case has its own namespace, worker and
 * PostgreSQL cluster. The cases wait concurrently but work one at a time, so that they do not distort latencies.
 * `ROLLGATE_BENCH_CASES` selects cases with a regular expression.
 */

/** The longest cycle of a waiting run is the five-minute check of a major upgrade. */
const minutes = 5;
/** The time for a run to replace its monitors after it has started to wait. */
const settleMs = 10_000;

export async function benchActions(signal: AbortSignal): Promise<void> {
  const pattern = new RegExp(process.env['ROLLGATE_BENCH_CASES'] ?? '');
  const selected = Object.entries(cases).filter(([name]) => pattern.test(name));
  const metricsPort = await freePort();
  // The metric has to come from a dedicated server.
  process.env['TEMPORAL_ADDRESS'] = '';
  const server = await startTemporal({ metricsPort, namespaces: selected.map(([name]) => name) });
  process.env['TEMPORAL_ADDRESS'] = server.address;
  const connection = await Connection.connect({ address: server.address });
  const takeTurn = createTurns();

  async function runCase([namespace, body]: (typeof selected)[number]): Promise<void> {
    const print = (text: string): void => console.log(`${namespace.padEnd(18)} ${text}`);
    const read = (): Promise<Counts> => readActions(metricsPort, namespace);
    let endTurn = await takeTurn();
    const meter: Meter = {
      env: { ...withoutFaults.env, TEMPORAL_NAMESPACE: namespace },
      async rate() {
        endTurn();
        await delay(settleMs, undefined, { signal });
        const before = await read();
        await delay(minutes * 60_000, undefined, { signal });
        print(`actions per minute: ${formatIncrease(before, await read(), minutes)}`);
        endTurn = await takeTurn();
      },
      skip(ms) {
        endTurn();
        return delay(ms, undefined, { signal });
      },
      async total(what) {
        await delay(settleMs, undefined, { signal });
        print(`actions ${what}: ${formatIncrease(new Map(), await read(), 1)}`);
      },
      async latency(what, act) {
        const startedAt = performance.now();
        await act();
        print(`${what}: ${Math.round(performance.now() - startedAt)} ms`);
      },
    };
    try {
      signal.throwIfAborted();
      await registerSearchAttributes(connection, namespace, [
        ...Object.values(searchAttributes),
        trainAttribute,
      ]);
      await body(meter);
    } catch (error) {
      print(`failed: ${String(error)}`);
      process.exitCode = 1;
    } finally {
      endTurn();
    }
  }

  await Promise.all(selected.map(runCase));
  await connection.close();
  await server.stop();
}

/** Returns a function that waits until all earlier turns have ended, and returns the function that ends its own. */
function createTurns(): () => Promise<() => void> {
  let last = Promise.resolve();
  return () =>
    new Promise((start) => {
      last = last.then(() => new Promise<void>((end) => start(end)));
    });
}

type Counts = ReadonlyMap<string, number>;

/** Returns the number of actions in a namespace by type. */
async function readActions(port: number, namespace: string): Promise<Counts> {
  const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  const counts = new Map<string, number>();
  for (const [line, type = '', count] of text.matchAll(/^action\{.*action_type="([^"]*)".*\} (\S+)$/gm))
    if (line.includes(`namespace="${namespace}"`)) counts.set(type, (counts.get(type) ?? 0) + Number(count));
  if (counts.size === 0) throw new Error(`the server reports no actions for namespace ${namespace}`);
  return counts;
}

function formatIncrease(before: Counts, after: Counts, divisor: number): string {
  const increases = [...after]
    .map(([type, n]) => ({ type, n: n - (before.get(type) ?? 0) }))
    .filter(({ n }) => n > 0);
  const total = increases.reduce((sum, { n }) => sum + n, 0);
  return `${total / divisor} (${increases.map(({ type, n }) => `${type} ${n / divisor}`).join(', ')})`;
}
