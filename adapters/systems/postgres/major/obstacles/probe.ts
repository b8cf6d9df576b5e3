import { DatabaseError } from 'pg';
import { type ClusterSpec, nodeSpec, type Obstacle } from '../../../../../core/index.js';
import { probeRole } from '../../server/objects.js';
import { probeConfig } from '../../server/scratch.js';
import { type Sessions, testConnection } from '../../server/sessions.js';
import { type Inspected, serverLabel, type UpgradeCheck } from './check.js';

export const probeLoginObstacle = (node: string, message: string, hbaLocation: string): Obstacle => ({
  code: 'PROBE_LOGIN',
  node,
  message,
  remedy: `Add an entry to ${hbaLocation} that allows the role ${probeRole} to connect to the database from the worker hosts with a password. rollgate creates this role. Alternatively, set probe.enabled: false, which disables the check for lost writes.`,
});

/**
 * The write probe's role does not exist yet, but the server reports a missing `pg_hba.conf` rule before it
 * looks up the role.
 */
export const probeLoginCheck = (
  sessions: Sessions,
  source: ClusterSpec,
  server: Inspected,
): UpgradeCheck => ({
  what: 'access for the write probe',
  async run() {
    const { cluster, node } = server;
    const config = await probeConfig(sessions, source, cluster, nodeSpec(cluster, node), 'rollgate');
    try {
      await testConnection(config);
      return [];
    } catch (error) {
      // Match the routine, because messages are localized. Other errors concern the role, which is created
      // later.
      if (!(error instanceof DatabaseError) || error.routine !== 'ClientAuthentication') return [];
      const message = `${serverLabel(server)} would reject connections from the write probe: ${error.message}`;
      return [probeLoginObstacle(node, message, `pg_hba.conf on every node of ${cluster.name}`)];
    }
  },
});
