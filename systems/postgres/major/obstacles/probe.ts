import { DatabaseError } from 'pg';
import { type ClusterSpec, nodeSpec, type Obstacle } from '../../../../core/index.js';
import { probeRole } from '../../server/objects.js';
import { probeConfig } from '../../server/scratch.js';
import { type Sessions, testConnection } from '../../server/sessions.js';
import { type Look, placeOf, type Question } from './look.js';

export const probeTurnedAway = (node: string, message: string, place: string): Obstacle => ({
  code: 'PROBE_LOGIN',
  node,
  message,
  remedy: `Add an entry to ${place} that allows the role ${probeRole} to connect to the database from the worker hosts with a password. rollgate creates this role. Alternatively, set probe.enabled: false, which disables the check for lost writes.`,
});

/** The role is not there yet, but a server looks for a rule first, and says so when it has none. */
export const probeQuestion = (sessions: Sessions, source: ClusterSpec, look: Look): Question => ({
  what: 'access for the write probe',
  async ask() {
    const { cluster, node } = look;
    const config = await probeConfig(sessions, source, cluster, nodeSpec(cluster, node), 'rollgate');
    try {
      await testConnection(config);
      return [];
    } catch (error) {
      // Its words are in the language of the server. Any other refusal is about the role, which comes later.
      if (!(error instanceof DatabaseError) || error.routine !== 'ClientAuthentication') return [];
      const message = `${placeOf(look)} would reject connections from the write probe: ${error.message}`;
      return [probeTurnedAway(node, message, `pg_hba.conf on every node of ${cluster.name}`)];
    }
  },
});
