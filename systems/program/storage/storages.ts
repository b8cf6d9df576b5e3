import type { NodeId } from '../../../core/index.js';
import { type AdapterContext, callAdapter } from '../adapter.js';
import type { Answer } from '../protocol.js';

/** A storage of an own service is known by the name of its engine. */
export interface Storage {
  readonly engine: string;
  readonly state: Answer<'storages'>['storages'][string];
}

/** @throws what {@link askAdapter} throws */
export async function storagesOf(adapter: AdapterContext, node: NodeId): Promise<Storage[]> {
  const { storages } = await callAdapter(adapter, node, 'storages', {});
  return Object.entries(storages).map(([engine, state]) => ({ engine, state }));
}

export const serves = ({ state }: Storage): boolean => state === 'serving';

/** `bolt (serving), journal (fed)` */
export const inWords = (storages: readonly Storage[]): string =>
  storages.map(({ engine, state }) => `${engine} (${state})`).join(', ');
