import type { ClientBase } from 'pg';
import { debeziumBeforeUpgrade, type MajorMethod } from '../server/debezium-steps.js';
import { namesOf, readUserSlots, type UserSlot } from './slots.js';

export const isDebezium = ({ consumer }: UserSlot): boolean => consumer?.startsWith('Debezium') === true;

export async function debeziumNotes(client: ClientBase, method: MajorMethod): Promise<string[]> {
  const slots = namesOf((await readUserSlots(client, 'server')).filter(isDebezium));
  if (slots.length === 0) return [];
  return [debeziumBeforeUpgrade(slots, method)];
}
