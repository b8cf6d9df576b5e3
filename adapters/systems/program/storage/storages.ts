import type { NodeId } from '../../../../core/index.js';
import { type AdapterContext, callAdapter } from '../adapter.js';
import type { AdapterResponse } from '../protocol.js';

/**
 * One storage engine on a node of a custom service. Its state is `serving` (active), `fed` (receiving every
 * write), `made` (complete up to some log entry) or `partial` (incomplete).
 */
export interface Storage {
  readonly engine: string;
  readonly state: AdapterResponse<'storages'>['storages'][string];
}

export async function readStorages(adapter: AdapterContext, node: NodeId): Promise<Storage[]> {
  const { storages } = await callAdapter(adapter, node, 'storages', {});
  return Object.entries(storages).map(([engine, state]) => ({ engine, state }));
}

export const isServing = ({ state }: Storage): boolean => state === 'serving';

export const formatStorages = (storages: readonly Storage[]): string =>
  storages.map(({ engine, state }) => `${engine} (${state})`).join(', ');
