import type { Fact, NodeFacts, SafetyFacet } from '../../core/ports/safety.js';
import type { SafetyDeclaration } from '../../core/safety/rules.js';
import { readSettings, type Setting } from './server/effective-settings.js';
import { queryValues, sqlState } from './server/query.js';
import { treatmentOf, isHarmlessText } from './server/reviewed-settings.js';
import { isManaged, type Sessions } from './server/sessions.js';
import { readUnloadedEdits } from './server/unloaded-edits.js';
import type { ClientBase } from 'pg';
import { readHealth } from './health.js';
import { locatePrimary } from './server/primary.js';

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

export async function readFacts(client: ClientBase, isSupervised = false): Promise<NodeFacts> {
  const settings = await readSettings(client, isSupervised);
  const unloaded = await readUnloadedEdits(client);
  const [version = ''] = await queryValues<string>(client, 'SHOW server_version');
  const isEdited = (name: string): boolean => settings[name]?.isPending === true || unloaded.includes(name);
  const facts = Object.fromEntries(
    Object.entries(settings)
      // PostgreSQL 18 applies an entry with the previous name to `ssl_groups`.
      .filter(([name]) => name !== 'ssl_groups' || !settings['ssl_ecdh_curve'])
      .map(([name, setting]) => [`setting/${name}`, asFact(name, setting, isEdited)] as const),
  );
  // Only the settings of extensions and applications have a dot in their name.
  return { version, facts, isUnsupported: (name) => !name.includes('.') && !(name in facts) };
}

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
    isPublic: isPublic || isHarmlessText.test(name),
    isDefault,
    // Two nodes without an entry are configured alike.
    configured: JSON.stringify(setting.configured),
    treatment: treatmentOf(name),
    ...(cause && {
      next: { value: configured, cause, isReloadable: cause === 'edit' && !setting.isPending },
    }),
  };
}
