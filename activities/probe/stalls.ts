import { randomUUID } from 'node:crypto';
import { open } from 'node:fs/promises';
import type { ClusterSpec, GroupId, ProbeFacet } from '../../core/index.js';
import type { UnwritableGroup } from '../../core/ports/probe.js';
import { poll } from '../../adapters/util/poll.js';
import { awaitOutcome } from './client.js';
import { type ProbeLayout, readConfig } from './files.js';
import { assignClients } from './groups.js';
import { parseLine } from './journal.js';
import { latestSession } from './sessions.js';

/** Holds about 30 seconds of rejected writes at the probe's retry rate. */
const tailBytes = 32 * 1024;
const retryMs = 200;
/** A write to a hung node must leave time to try the other nodes. */
const minAttempts = 3;

/**
 * Returns the groups whose writers have all been failing for at least `forMs`, or `undefined` if no probe is
 * running. Stalls are measured on the probe's clock, so a frozen probe shows none.
 */
export async function stalledGroups(
  layout: ProbeLayout,
  forMs: number,
): Promise<UnwritableGroup[] | undefined> {
  const { state, beat } = (await latestSession(layout)) ?? {};
  if (state === 'gone' || !beat || beat.stage === 'ended') return undefined;
  const { writers, groups = [undefined] } = await readConfig(layout);
  const waits = await Promise.all(
    Array.from({ length: writers }, (_, writer) => waitingSince(layout.writer(writer))),
  );
  return groups.flatMap((group, index) => {
    // A stall starts when the group's last writer starts to wait. One writer at Infinity means no stall.
    const since = Math.max(...waits.filter((_, writer) => writer % groups.length === index));
    return beat.at - since >= forMs ? [{ group, since: new Date(since).toISOString() }] : [];
  });
}

/** The time of the first attempt after the last acknowledgement of the current session; Infinity if there is none. */
async function waitingSince(journal: string): Promise<number> {
  const file = await open(journal, 'r');
  try {
    const position = Math.max(0, (await file.stat()).size - tailBytes);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(tailBytes), 0, tailBytes, position);
    let since = Infinity;
    for (const line of buffer.toString('latin1', 0, bytesRead).split('\n').reverse()) {
      const entry = parseLine(line);
      if (entry?.kind === 'acknowledged' || entry?.kind === 'session') break;
      if (entry?.kind === 'intent') since = entry.at;
    }
    return since;
  } finally {
    await file.close();
  }
}

/**
 * Writes to each group until it acknowledges, and returns the groups that did not within `timeoutMs`. The
 * probe must have stopped, because these writes would invalidate its history.
 */
export async function tryWrites(
  probe: ProbeFacet,
  cluster: ClusterSpec,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<UnwritableGroup[]> {
  // A separate run ID keeps these keys out of the ledger, and unique if the activity is retried.
  const runId = randomUUID();
  const since = new Date().toISOString();
  const deadline = performance.now() + timeoutMs;
  const tryGroup = async (group: GroupId | undefined, writer: number): Promise<UnwritableGroup[]> => {
    const client = probe.connect(cluster, { name: 'final write', group });
    let seq = 0;
    const write = (): ReturnType<typeof awaitOutcome> =>
      awaitOutcome(
        client.write({ runId, writer, seq: ++seq }, Math.ceil(timeoutMs / minAttempts)),
        timeoutMs,
      );
    const isExhausted = (): boolean => seq >= minAttempts && performance.now() >= deadline;
    try {
      const outcome = await poll(
        write,
        (result) => result === 'stuck' || result.kind === 'acknowledged' || isExhausted(),
        { pollMs: retryMs },
        { signal },
      );
      if (outcome === 'stuck') return [{ group, since, reason: `no response within ${timeoutMs} ms` }];
      return outcome.kind === 'acknowledged' ? [] : [{ group, since, reason: outcome.reason }];
    } finally {
      await client.close();
    }
  };
  const { groups = [undefined] } = assignClients(probe, cluster, 1);
  return (await Promise.all(groups.map(tryGroup))).flat();
}
