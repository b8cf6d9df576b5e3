import { type ClusterSpec, messageOf, type NodeId, nodeSpec } from '../../../../core/index.js';
import { setActiveTimeout } from './active-timeout.js';
import { settingsOf } from './sessions.js';

/*
 * Adaptive timeouts for status queries during a switchover. Writes may be blocked, so a dead node must be
 * detected quickly, but a distant or busy node must not be mistaken for a dead one.
 */

/** A node gets this multiple of its slowest recent response. Opening a session takes several round trips. */
const margin = 4;
/** A response counts as recent for one to two periods. */
const periodMs = 60_000;
/** Caps a derived timeout. Otherwise, one response from a frozen server would delay every later check. */
export const maxResponseTimeoutMs = 10_000;

/** A node's slowest response times in the current and the previous period, in milliseconds. */
interface Slowest {
  readonly period: number;
  readonly current: number;
  readonly previous: number;
}

/** The measurements by address. Each worker has its own, because response times depend on where it runs. */
const measured = new Map<string, Slowest>();

function slowestOf(address: string): Slowest {
  const period = Math.floor(performance.now() / periodMs);
  const entry = measured.get(address);
  if (entry?.period === period) return entry;
  return { period, current: 0, previous: entry?.period === period - 1 ? entry.current : 0 };
}

/**
 * Runs a short status query, and stops waiting when the node is much slower than it has recently been.
 *
 * The query continues after the timeout, and a late response is measured too. A node that is slow but alive therefore
 * gets a longer timeout at the next check, while a dead one keeps its short timeout.
 *
 * @param shortestMs the timeout for a node that responds quickly
 * @returns the result, or the reason why there is none
 */
export function queryInTime<T extends object>(
  cluster: ClusterSpec,
  node: NodeId,
  shortestMs: number,
  query: () => Promise<T>,
): Promise<T | string> {
  const { address } = nodeSpec(cluster, node);
  const timeoutMs = settingsOf(cluster).responseTimeout ?? derivedTimeout(address, shortestMs);
  return measureResponse(address, timeoutMs, query);
}

/** Derives a timeout in milliseconds from the recent response times of `address`. */
export function derivedTimeout(address: string, shortestMs: number): number {
  const { current, previous } = slowestOf(address);
  const withMargin = Math.ceil(margin * Math.max(current, previous));
  return Math.max(shortestMs, Math.min(maxResponseTimeoutMs, withMargin));
}

/** Records the response time of `query`. Returns its result, or a message if it fails or times out. */
export async function measureResponse<T extends object>(
  address: string,
  timeoutMs: number,
  query: () => Promise<T>,
): Promise<T | string> {
  let cancel = (): void => undefined;
  const timeout = new Promise<string>((resolve) => {
    cancel = setActiveTimeout(timeoutMs, () => resolve(`no response within ${timeoutMs} ms`));
  });
  const startedAt = performance.now();
  const response = query().then((result) => {
    const slowest = slowestOf(address);
    measured.set(address, { ...slowest, current: Math.max(slowest.current, performance.now() - startedAt) });
    return result;
  }, messageOf);
  try {
    return await Promise.race([response, timeout]);
  } finally {
    cancel();
  }
}
