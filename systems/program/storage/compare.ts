import { type NodeId, type Position, RollgateError } from '../../../core/index.js';
import type { StorageComparison } from '../../../core/ports/storage.js';
import { waitUntil } from '../../../util/poll.js';
import { type AdapterContext, callAdapter, settingsOf } from '../adapter.js';
import { inWords, serves, storagesOf } from './storages.js';

/** How long an adapter that gives no digest is asked again, ms. */
const patienceMs = 3000;

export const entry = (offset: number): Position => ({ offset, text: `entry ${offset}` });

/**
 * The adapter is never asked whether two storages are equal: it says a digest of each, with its entry.
 * @param at `undefined`: the serving storage chooses one, which must not be older than what the node has applied by now
 */
export async function compareStorages(
  adapter: AdapterContext,
  node: NodeId,
  at: number | undefined,
): Promise<StorageComparison> {
  const { cluster, ctx } = adapter;
  const least = at ?? (await callAdapter(adapter, node, 'observe', {})).applied;
  if (least === undefined) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `cannot compare the old and new storage on ${node}: the adapter does not report the last applied log entry`,
      `Include "applied" in the adapter's "observe" response.`,
    );
  }
  const unknown = (why: string): StorageComparison => ({
    verdict: 'unknown',
    observed: `inconclusive: ${why}`,
    position: entry(least),
  });
  const storages = await storagesOf(adapter, node);
  const serving = storages.find(serves)?.engine;
  const other = storages.find((s) => s.state === 'fed' || (s.state === 'made' && at !== undefined))?.engine;
  if (serving === undefined || other === undefined)
    return unknown(
      `the comparison requires an active storage engine (state "serving") and a second engine that ${at === undefined ? 'receives every write (state "fed")' : 'has finished its import (state "made")'}, but ${node} has ${inWords(storages)}`,
    );

  const limits = { timeoutMs: settingsOf(cluster).storageWithin };
  const digest = (engine: string, of: number | undefined) =>
    callAdapter(adapter, node, 'digest', { engine, ...(of !== undefined && { at: of }) }, limits);
  const compare = async (): Promise<StorageComparison> => {
    const first = await digest(serving, at);
    if (at === undefined ? first.at < least : first.at !== at)
      return unknown(
        `the digest of ${serving} is for entry ${first.at}, but entry ${least}${at === undefined ? ' or later' : ''} is required`,
      );
    const second = await digest(other, first.at);
    if (second.at !== first.at)
      return unknown(
        `the digest of ${other} is for entry ${second.at}, but the digest of ${serving} is for entry ${first.at}`,
      );
    const position = entry(first.at);
    return first.digest === second.digest
      ? {
          verdict: 'pass',
          position,
          digest: first.digest,
          observed: `${serving} and ${other} both have digest ${first.digest}`,
        }
      : {
          verdict: 'hold',
          position,
          observed: `${serving} has digest ${first.digest}, but ${other} has digest ${second.digest}`,
        };
  };

  let last = unknown('no digest was requested');
  const isAnswered = async (): Promise<boolean> => {
    try {
      last = await compare();
      return true;
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof RollgateError)) throw error;
      last = unknown(error.message);
      return false;
    }
  };
  await waitUntil(isAnswered, { timeoutMs: patienceMs, pollMs: 500 }, ctx);
  return last;
}
