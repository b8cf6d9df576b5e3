import type { Code } from '../../../../../core/codes.js';
import type { Obstacle } from '../../../../../core/index.js';
import type { InPlaceLayout } from '../../../../../core/ports/in-place.js';
import { pluginFileObstacles } from '../../standby/plugin-files.js';
import { databasesOf, readUserSlots } from '../../cdc/slots.js';
import type { Member, Members } from '../../clone/members.js';
import type { UpgradeNode } from '../host/index.js';

/** Checks that the primary's logical slots can be drained, and recreated on the new version or the spare. */
export async function slotObstacles(
  { primary, replicas }: Members,
  layout: InPlaceLayout,
  { old, paths }: UpgradeNode,
): Promise<Obstacle[]> {
  const slots = await primary.withClient((client) => readUserSlots(client, 'server'));
  if (slots.length === 0) return [];
  const obstacles = await pluginFileObstacles(primary, old, paths.newBin);
  const report = (code: Code, { node, settings }: Member, name: string, value: string | number) =>
    obstacles.push({
      code,
      node,
      message: `${name} on ${node} is ${settings[name] ?? ''}, but preserving the logical replication slots requires ${value}`,
      remedy: `Set ${name} to ${value} on ${node}, and restart the server.`,
    });
  // Draining decodes a copy of one slot in each database.
  const needed = primary.slots.length + databasesOf(slots).length;
  for (const member of [primary, ...replicas.filter(({ node }) => node === layout.spare)]) {
    if (Number(member.settings['max_replication_slots']) < needed)
      report('PG_NO_ROOM', member, 'max_replication_slots', needed);
    if (member.settings['wal_level'] !== 'logical') report('PG_WAL_LEVEL', member, 'wal_level', 'logical');
  }
  return obstacles;
}
