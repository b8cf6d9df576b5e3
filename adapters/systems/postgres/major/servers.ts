import {
  type ClusterSpec,
  type Direction,
  type Pair,
  receiverOf,
  senderOf,
  type Side,
} from '../../../../core/index.js';
import { locatePrimary, type Server } from '../server/primary.js';
import type { Sessions } from '../server/sessions.js';

export type Servers = Readonly<Record<Side, Server>>;

export const otherSide = (side: Side): Side => (side === 'source' ? 'destination' : 'source');

/** @throws SYSTEM_UNREACHABLE unless each cluster has exactly one primary */
export const pairPrimaries = async (sessions: Sessions, pair: Pair): Promise<Servers> => ({
  source: await locatePrimary(sessions, pair.source),
  destination: await locatePrimary(sessions, pair.destination),
});

export const streamPrimaries = <T>(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  locate: (sessions: Sessions, cluster: ClusterSpec) => Promise<T>,
): Promise<[sender: T, receiver: T]> =>
  Promise.all([locate(sessions, pair[senderOf(direction)]), locate(sessions, pair[receiverOf(direction)])]);

export async function onBothSides<T>(body: (side: Side) => Promise<T>): Promise<Record<Side, T>> {
  const [source, destination] = await Promise.all([body('source'), body('destination')]);
  return { source, destination };
}
