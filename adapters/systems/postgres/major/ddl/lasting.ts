import { DatabaseError } from 'pg';
import {
  type Direction,
  type EffectContext,
  type Pair,
  receiverOf,
  senderOf,
} from '../../../../../core/index.js';
import { streamName } from '../../server/objects.js';
import type { Sessions } from '../../server/sessions.js';
import { markerTable } from '../bookkeeping.js';
import { newMarker, waitForMarker, writeMarker } from '../cutover/markers.js';
import { everyDatabase } from '../databases/scope.js';
import { onBothSides, pairPrimaries, type Servers } from '../servers.js';
import { readSubscription } from '../stream/subscription.js';
import { journalFailures, journalLength } from './journal.js';
import { activeDirection, roleDigest, synchronizeActiveRoles } from './role-sync.js';
import { onPrimary } from '../../server/primary.js';
import { refreshDumpAccess } from '../dumps/access.js';

const maxRounds = 6;
const catchUpMs = 30_000;

/**
 * Runs a check of both catalogs while partitions, privileges and roles change, and returns the findings that
 * are not merely changes in transit.
 *
 * Each round lets the receiver catch up first. If the sender has not changed during a round, its result is
 * exact. Otherwise, a finding counts only if every round reports it, as is the case for a real difference.
 * @param keyOf identifies a finding across rounds
 */
export async function lastingFindings<T>(
  sessions: Sessions,
  pair: Pair,
  ctx: EffectContext,
  check: () => Promise<readonly T[]>,
  keyOf: (finding: T) => string,
): Promise<readonly T[]> {
  const servers = await pairPrimaries(sessions, pair);
  const direction = await activeDirection(servers);
  if (direction === undefined) return check();
  const main = {
    source: everyDatabase(sessions, servers.source)[0],
    destination: everyDatabase(sessions, servers.destination)[0],
  };
  const readVersion = () =>
    servers[senderOf(direction)].withClient(async (client) => ({
      entries: await journalLength(client),
      roles: await roleDigest(client),
    }));
  let suspected: ReadonlySet<string> | undefined;
  for (let round = 1; ; round++) {
    const before = await readVersion();
    const isFinal = async (): Promise<boolean> => {
      const after = await readVersion();
      return round === maxRounds || (after.entries === before.entries && after.roles === before.roles);
    };
    if (before.entries > 0) await catchUp(servers, direction, ctx);
    await refreshDumpAccess(servers[receiverOf(direction)]);
    await synchronizeActiveRoles(main, ctx);
    try {
      const findings = (await check()).filter((finding) => suspected?.has(keyOf(finding)) ?? true);
      if (findings.length === 0 || (await isFinal())) return findings;
      suspected = new Set(findings.map(keyOf));
    } catch (error) {
      // Catalog functions fail on an object that was dropped after the query's snapshot.
      const cause = error instanceof Error ? (error.cause ?? error) : error;
      if (!(cause instanceof DatabaseError) || (await isFinal())) throw error;
    }
  }
}

export async function lastingDifferences(
  sessions: Sessions,
  pair: Pair,
  ctx: EffectContext,
  compare: () => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const differences = await lastingFindings(sessions, pair, ctx, compare, (line) =>
    line.split(': ', 1).join(),
  );
  if (differences.length === 0) return [];
  const failures = await onBothSides((side) => onPrimary(sessions, pair[side], journalFailures));
  return [
    ...Object.values(failures)
      .flat()
      .map((failure) => `could not replicate ${failure}`),
    ...differences,
  ];
}

/** If the receiver does not catch up, the check reports the entries that it lacks as differences. */
async function catchUp(servers: Servers, direction: Direction, ctx: EffectContext): Promise<void> {
  const [table, marker] = [markerTable(direction), newMarker('ddl')];
  await servers[receiverOf(direction)].withClient(async (receiver) => {
    if ((await readSubscription(receiver, streamName(direction)))?.running !== true) return;
    await servers[senderOf(direction)].withClient((client) => writeMarker(client, table, marker));
    await waitForMarker(receiver, table, marker, catchUpMs, ctx);
  });
}
