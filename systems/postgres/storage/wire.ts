import { parseConninfo } from '../server/conninfo.js';
import type { Site } from './disks.js';
import { factsOf } from './shadow.js';

const told = [
  'server_version_num',
  'block_size',
  'segment_size',
  'wal_block_size',
  'wal_segment_size',
  'wal_level',
  'cluster_name',
  'listen_addresses',
  'port',
  'ssl',
];

/** What peers know a node by, and the format of the log that it takes and gives. Checksums of pages are no part of that. */
export async function wire(site: Site): Promise<string> {
  const { identity, settings, isReplica } = await factsOf(site);
  // A primary is given its id as its name when it follows.
  const name = isReplica
    ? (parseConninfo(settings['primary_conninfo'] ?? '').get('application_name') ?? settings['cluster_name'])
    : site.node;
  return [
    `system_identifier=${identity}`,
    `name=${name?.toLowerCase() ?? ''}`,
    ...told.map((setting) => `${setting}=${settings[setting] ?? ''}`),
  ].join(' ');
}
