import type { Fact, NodeFacts, SafetyFacet } from '../../core/ports/safety.js';
import type { SafetyDeclaration } from '../../core/safety/rules.js';
import { readSettings, type Setting } from './server/effective-settings.js';
import { queryValues, sqlState } from './server/query.js';
import { treatmentOf } from './server/reviewed-settings.js';
import { isManaged, type Sessions } from './server/sessions.js';
import { readUnloadedEdits } from './server/unloaded-edits.js';

const rules: SafetyDeclaration = {
  restart: { covers: 'all settings, and a trial start' },
  candidate: { covers: 'all settings, `pg_hba.conf`, slots, collations and unlogged tables' },
  attempt: { covers: 'fencing' },
  health: { covers: 'WAL archiving, subscribers, the virtual IP and repmgrd, after a switchover' },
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
      .withClient(cluster, node, async (client): Promise<NodeFacts> => {
        const settings = await readSettings(client, isManaged(cluster));
        const unloaded = await readUnloadedEdits(client);
        const [version = ''] = await queryValues<string>(client, 'SHOW server_version');
        const isEdited = (name: string): boolean =>
          settings[name]?.isPending === true || unloaded.includes(name);
        const facts = Object.entries(settings).map(
          ([name, setting]) => [`setting/${name}`, asFact(name, setting, isEdited)] as const,
        );
        return { version, facts: Object.fromEntries(facts) };
      })
      .catch((error: unknown) => {
        if (sqlState(error) === insufficientPrivilege) return unprivileged;
        throw error;
      }),
});

function asFact(name: string, setting: Setting, isEdited: (name: string) => boolean): Fact {
  const { value, isPublic, isDefault } = setting;
  const configured = setting.configured ?? undefined;
  // A restart can also change a value by enabling archiving or loading a library.
  const isAffected =
    (name === 'archive_command' && isEdited('archive_mode')) ||
    (name.includes('.') && isEdited('shared_preload_libraries'));
  const cause = isEdited(name) ? 'edit' : isAffected && 'side-effect';
  return {
    value,
    isPublic,
    isDefault,
    // Two nodes without an entry are configured alike.
    configured: JSON.stringify(setting.configured),
    treatment: treatmentOf(name),
    ...(cause && { next: { value: configured, cause } }),
  };
}
