import type { NodeFacts, SafetyFacet } from '../../../core/ports/safety.js';
import type { SafetyDeclaration } from '../../../core/safety/rules.js';
import { sqlState } from './server/query.js';
import { isManaged, type Sessions } from './server/sessions.js';
import { readHealth } from './server/health.js';
import { locatePrimary } from './server/primary.js';
import { readFacts } from './server/facts.js';

const rules: SafetyDeclaration = {
  restart: { covers: 'all settings, and a trial start' },
  candidate: { covers: 'all settings, `pg_hba.conf`, slots, collations and unlogged tables' },
  attempt: { covers: 'fencing' },
  health: { covers: 'WAL archiving and subscribers; after a switchover, the virtual IP and repmgrd' },
  proof: { covers: "the probe's writes" },
};

const insufficientPrivilege = '42501';
const unprivileged: NodeFacts = {
  facts: {},
  unread: [{ what: 'settings', reason: 'the role is not a superuser', kinds: ['setting'] }],
};

/** Roles are replicated, so the facts of a PostgreSQL node are its settings. */
export const createSafety = (sessions: Sessions): SafetyFacet => ({
  rules,
  differenceCode: 'PG_CANDIDATE_SETTING',
  howToChange: {
    setting:
      'Reload the nodes after a change. If the setting needs a restart, run `rollgate restart FILE --if-pending`.',
  },
  readNode: (cluster, node) =>
    sessions
      .withClient(cluster, node, (client) => readFacts(client, isManaged(cluster)))
      .catch((error: unknown) => {
        if (sqlState(error) === insufficientPrivilege) return unprivileged;
        throw error;
      }),
  readHealth: async (cluster, ctx, expected) =>
    readHealth(await locatePrimary(sessions, cluster), ctx, expected),
});
