import {
  known,
  type NodeId,
  type Observed,
  type Position,
  RollgateError,
  unknown,
} from '../../../../core/index.js';
import type { StorageComparison } from '../../../../core/ports/storage.js';
import { poll } from '../../../util/poll.js';
import { type AdapterContext, callAdapter, settingsOf } from '../adapter.js';
import { formatStorages, isServing, readStorages } from './storages.js';

/** How long failed digest requests are retried. */
const retryForMs = 3000;

export const entryPosition = (offset: number): Position => ({ offset, text: `entry ${offset}` });

/**
 * Compares a node's active storage engine with its second one during a storage change. The adapter returns a
 * digest and log index for each engine, and rollgate decides whether they match. The verdict is `hold` for a
 * mismatch.
 * @param at The log index to compare at. If undefined, the active engine chooses an index, which must not
 * precede the last entry that the node has applied.
 */
export async function compareStorages(
  adapter: AdapterContext,
  node: NodeId,
  at: number | undefined,
): Promise<StorageComparison> {
  const { cluster, ctx } = adapter;
  const minIndex = at ?? (await callAdapter(adapter, node, 'observe', {})).applied;
  if (minIndex === undefined) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `cannot compare the old and new storage on ${node}: the adapter does not report the last applied log entry`,
      `Include "applied" in the adapter's "observe" response.`,
    );
  }
  const inconclusive = (reason: string): StorageComparison => ({
    verdict: 'unknown',
    observed: `inconclusive: ${reason}`,
    position: entryPosition(minIndex),
  });
  const storages = await readStorages(adapter, node);
  const serving = storages.find(isServing)?.engine;
  // A `made` engine contains only the imported data, so it can be compared only at a given index.
  const other = storages.find((s) => s.state === 'fed' || (s.state === 'made' && at !== undefined))?.engine;
  if (serving === undefined || other === undefined)
    return inconclusive(
      `the comparison requires an active storage engine (state "serving") and a second engine that ${at === undefined ? 'receives every write (state "fed")' : 'has finished its import (state "made")'}, but ${node} has ${formatStorages(storages)}`,
    );

  const limits = { timeoutMs: settingsOf(cluster).storageWithin };
  const digest = (engine: string, index: number | undefined) =>
    callAdapter(adapter, node, 'digest', { engine, ...(index !== undefined && { at: index }) }, limits);
  const compare = async (): Promise<StorageComparison> => {
    const first = await digest(serving, at);
    if (at === undefined ? first.at < minIndex : first.at !== at)
      return inconclusive(
        `the digest of ${serving} is for entry ${first.at}, but entry ${minIndex}${at === undefined ? ' or later' : ''} is required`,
      );
    const second = await digest(other, first.at);
    if (second.at !== first.at)
      return inconclusive(
        `the digest of ${other} is for entry ${second.at}, but the digest of ${serving} is for entry ${first.at}`,
      );
    const position = entryPosition(first.at);
    if (first.digest !== second.digest) {
      const observed = `${serving} has digest ${first.digest}, but ${other} has digest ${second.digest}`;
      return { verdict: 'hold', position, observed };
    }
    const observed = `${serving} and ${other} both have digest ${first.digest}`;
    return { verdict: 'pass', position, digest: first.digest, observed };
  };

  const tryCompare = (): Promise<Observed<StorageComparison>> =>
    compare().then(known, (error: unknown) => {
      ctx.signal.throwIfAborted();
      if (!(error instanceof RollgateError)) throw error;
      return unknown(error.message);
    });
  const retries = { timeoutMs: retryForMs, pollMs: 500 };
  const result = await poll(tryCompare, ({ kind }) => kind === 'known', retries, ctx);
  return result.kind === 'known' ? result.value : inconclusive(result.reason);
}
