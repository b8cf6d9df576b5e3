import type { ClientBase } from 'pg';
import { messageOf, type NodeId, nodeSpec, RollgateError } from '../../../../core/index.js';
import type { Member } from '../clone/members.js';
import { settingsText } from '../clone/settings.js';
import { isQueryTimeout, scalar, yieldsRows } from '../server/query.js';
import { applicationName, connect } from '../server/sessions.js';
import { requireIdentity } from '../upgrade/switchover/control-file.js';
import type { Upgrade } from './state.js';

/*
 * Until the upgrade is opened, every login to the new primary fails to load a library that does not exist. Unlike
 * `default_transaction_read_only` or a connection limit, this also stops superusers. It is part of the data directory,
 * so it applies however the server is started, and a reload removes it.
 */

/** Rejected clients see this name in their error message. */
export const gateName = 'rollgate_major_upgrade_in_progress';
const preloadSettings = ['session_preload_libraries', 'local_preload_libraries'];

/**
 * The gate also suspends archiving, because after a rollback the old version reuses the same WAL file names.
 *
 * Background workers do not log in. A rollback would lose their writes, such as rows that a subscription has already
 * acknowledged. Enabling them again takes a restart, so the gate disables them only in a cluster that has some.
 */
export const gateSettings = (major: number, hasWorkers: boolean): string =>
  settingsText({
    ...(hasWorkers && { max_worker_processes: '0', max_logical_replication_workers: '0' }),
    ...Object.fromEntries(preloadSettings.map((name) => [name, gateName])),
    archive_command: '',
    archive_library: major >= 15 ? '' : undefined,
  });

const builtInProcesses =
  '^(autovacuum .*|autoprewarm .*|archiver|background writer|checkpointer|client backend|io worker|logical replication launcher|parallel worker|walsender|walsummarizer|walwriter)$';

export const hasBackgroundWorkers = (primary: Member): Promise<boolean> =>
  primary.withClient((client) =>
    yieldsRows(
      client,
      'SELECT FROM pg_stat_activity WHERE backend_type !~ $1 UNION ALL SELECT FROM pg_subscription WHERE subenabled',
      [builtInProcesses],
    ),
  );

/** Before PostgreSQL 15, WAL senders load these libraries too. */
export const gateAdmitsReplicas = (major: number): boolean => major >= 15;

/** Returns the reason if settings with a higher precedence would disable the gate. */
export async function whyGateIsIneffective(primary: Member): Promise<string | undefined> {
  const fixed = [...preloadSettings, 'archive_command', 'archive_library'].find((name) =>
    primary.onCommandLine.includes(name),
  );
  if (fixed !== undefined) return `${fixed} is set on the server's command line`;
  const overridden = await primary.withClient((client) =>
    scalar<number>(
      client,
      `SELECT count(DISTINCT name)::int FROM pg_db_role_setting, unnest(setconfig) entry, split_part(entry, '=', 1) name
        WHERE name = ANY ($1)`,
      [preloadSettings],
    ),
  );
  return overridden === preloadSettings.length
    ? `roles or databases override both ${preloadSettings.join(' and ')}`
    : undefined;
}

/**
 * Runs `body` in a session that bypasses the gate, on a server that has the given system identifier.
 * @throws SYSTEM_UNREACHABLE, IDENTITY_CHANGED
 */
export async function withUngatedClient<T>(
  { deps, job: { cluster } }: Pick<Upgrade, 'deps' | 'job'>,
  { id, systemId }: { readonly id: NodeId; readonly systemId?: string },
  body: (client: ClientBase) => Promise<T>,
): Promise<T> {
  const config = await deps.sessions.config(cluster, nodeSpec(cluster, id), applicationName);
  const options = [config.options, ...preloadSettings.map((name) => `-c ${name}=`)].join(' ');
  const unreachable = (cause: unknown): never => {
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `could not query ${id}: ${deps.secrets.redact(messageOf(cause))}`,
      `Check the server log of ${id}.`,
      { cause },
    );
  };
  const { client, lost, end } = await connect({ ...config, options, query_timeout: 10_000 }).catch(
    unreachable,
  );
  try {
    const identity =
      (await scalar<string>(client, 'SELECT system_identifier::text FROM pg_control_system()')) ?? '';
    requireIdentity(
      cluster,
      { id, identity },
      { identity: systemId ?? identity, source: 'its data directory' },
    );
    return await body(client);
  } catch (error) {
    if (lost() !== undefined || isQueryTimeout(error)) unreachable(error);
    throw error;
  } finally {
    await end();
  }
}
