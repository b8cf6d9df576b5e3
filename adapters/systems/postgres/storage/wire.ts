import { parseConninfo } from '../server/conninfo.js';
import type { StorageServer } from './disks.js';
import { queryServerFacts } from './shadow.js';

const peerVisibleSettings = [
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

/**
 * Describes how a node appears to its peers: its identity, address and WAL format. A storage change must
 * leave this fingerprint unchanged. Data checksums do not affect replication, and are not included.
 */
export async function readWireFingerprint(server: StorageServer): Promise<string> {
  const { identity, settings, isReplica } = await queryServerFacts(server);
  // A primary gets its node ID as `application_name` when it becomes a replica.
  const name = isReplica
    ? (parseConninfo(settings['primary_conninfo'] ?? '').get('application_name') ?? settings['cluster_name'])
    : server.node;
  return [
    `system_identifier=${identity}`,
    `name=${name?.toLowerCase() ?? ''}`,
    ...peerVisibleSettings.map((setting) => `${setting}=${settings[setting] ?? ''}`),
  ].join(' ');
}
