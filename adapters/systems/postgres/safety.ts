import type { NodeFacts, SafetyFacet } from '../../../core/ports/safety.js';
import type { SafetyDeclaration } from '../../../core/safety/rules.js';
import { sqlState } from './server/query.js';
import { isManaged, type Sessions } from './server/sessions.js';
import { readHealth } from './server/health.js';
import { locatePrimary } from './server/primary.js';
import { readFacts } from './server/facts.js';
import { daemonChecks } from './upgrade/repmgr/health.js';

const rules: SafetyDeclaration = {
  restart: { covers: 'all settings, and a trial start' },
  candidate: { covers: 'all settings, `pg_hba.conf`, slots, collations and unlogged tables' },
  attempt: { covers: 'fencing' },
  health: { covers: 'WAL archiving, subscribers and repmgrd; after a switchover, the virtual IP' },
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
  async readHealth(cluster, ctx, expected) {
    const primary = await locatePrimary(sessions, cluster);
    const { checks } = await readHealth(primary, ctx, expected);
    return { checks: [...checks, ...(await daemonChecks(sessions, primary, expected))] };
  },
});
