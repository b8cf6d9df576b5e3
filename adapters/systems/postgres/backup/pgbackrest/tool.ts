import { RollgateError } from '../../../../../core/index.js';
import type { BackupHandover } from '../../../../../core/ports/backup-tool.js';
import { type Member, queryPrimary } from '../../clone/members.js';
import { yieldsRows } from '../../server/query.js';
import { hasBackupJob, runBackupJob, runOnHost } from '../backup-host.js';
import type { Tool } from '../tool.js';
import { checkInPlace, checkTarget, requireOwnStanza } from './checks.js';
import { movePaths, optionsOf, readConfig, writeConfig } from './config.js';
import { type Context, hostOf, movesOf, onRepositoryHost, stanzaOn, missingSection } from './layout.js';
import { recoverableBackups } from './recoverable.js';
import { commandOf, readInfo, runCommand, type Stanza } from './stanza.js';

/** The lock that `info` reports is local to a host, but every backup has a session on the primary. */
const backupSessions = "SELECT FROM pg_stat_activity WHERE application_name = 'pgBackRest [backup]'";

export const pgBackRestTool = (context: Context): Tool => ({
  async status(primary) {
    const { backups, isRunning } = await readInfo(await stanzaOn(context, primary));
    return {
      latest: backups.findLast(({ systemId }) => systemId === primary.identity),
      isRunning: isRunning || (await primary.withClient((client) => yieldsRows(client, backupSessions))),
    };
  },
  check: (handover, source, to) =>
    handover.method === 'in-place'
      ? checkInPlace(context, handover, source)
      : checkTarget(context, handover, source, to),
  handOver: (handover, primary) => handOver(context, handover, primary),
  async ensureBackup({ method }, primary, { startedAt, known }) {
    const { name } = context.cluster;
    const stanza = await stanzaOn(context, primary);
    const runner = (await onRepositoryHost(context, stanza)) ?? stanza;
    // Recovery from an earlier backup of a target would have to replay the whole copy.
    const since = method === 'rows' ? (known?.finishedAt ?? startedAt) : '';
    let backup = (await recoverableBackups(stanza, primary)).find(({ finishedAt }) => finishedAt >= since);
    if (!backup || (await hasBackupJob(runner.host, name))) {
      const login = await loginOptions(stanza, runner, primary);
      if (!login) return undefined;
      const hasStandby = primary.senders.some(
        ({ streams, name: id }) =>
          streams && context.cluster.nodes.some((node) => node.id.toLowerCase() === id),
      );
      const env = { ...runner.env, ...login, ...(!hasStandby && { PGBACKREST_BACKUP_STANDBY: 'n' }) };
      // Expiry could remove the last backup of the old version.
      const args = ['backup', '--type=full', '--start-fast', '--no-expire-auto'];
      await runBackupJob(runner.host, name, commandOf({ ...runner, env }, args, 86_400));
      backup ??= (await recoverableBackups(stanza, primary)).at(-1);
    }
    if (backup) return { label: backup.label, finishedAt: backup.finishedAt };
    throw new RollgateError(
      'BACKUP_FAILED',
      `stanza ${stanza.name} has no backup of system ${primary.identity} with a complete WAL archive`,
      `Check the server log on ${primary.node} for WAL that archive-push-queue-max has discarded.`,
    );
  },
  isRecoverable: async (primary) =>
    (await recoverableBackups(await stanzaOn(context, primary), primary)).length > 0,
});

/** The primary comes first, so that archiving resumes even if another host is down. */
async function handOver(context: Context, handover: BackupHandover, primary: Member): Promise<void> {
  const stanza = await stanzaOn(context, primary);
  const isInPlace = handover.method === 'in-place';
  const configure = async (site: Stanza): Promise<void> => {
    const files = isInPlace
      ? movePaths(site.name, await readConfig(site), movesOf(context, handover))
      : [await missingSection(context, handover, site)];
    for (const file of files) if (file) await writeConfig(site.host, file);
  };
  const configureRepository = async (): Promise<void> => {
    const repository = await onRepositoryHost(context, stanza);
    if (repository) await configure(repository);
  };
  await configure(stanza);
  // The section of a new stanza can set the repository's path and encryption.
  if (!isInPlace) await configureRepository();
  const { owners } = await readInfo(stanza);
  if (owners.some((owner) => owner !== primary.identity)) {
    if (!isInPlace)
      requireOwnStanza(stanza, owners, await queryPrimary(context.deps.sessions, handover.source));
    await stanza.host.lock.claim(context.ctx);
    // Offline, the commands read pg_control and need no login, which a fence could reject.
    await runCommand(stanza, owners.includes(undefined) ? 'stanza-create' : 'stanza-upgrade', '--no-online');
  }
  if (isInPlace) await configureRepository();
  for (const node of context.cluster.nodes) await configure({ ...stanza, host: hostOf(context, node) });
}

const fencedDatabase = `SELECT FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) entry
  WHERE datname = $1 AND entry ~ '^local_preload_libraries=.*rollgate'`;

/** Returns the options with which pgBackRest passes a fence, or `undefined` if its role cannot log in. */
async function loginOptions(
  { host }: Stanza,
  runner: Stanza,
  primary: Member,
): Promise<Record<string, string> | undefined> {
  const options = optionsOf(runner, await readConfig(runner));
  const holds = (query: string, value: string) =>
    primary.withClient((client) => yieldsRows(client, query, [value]));
  const systemUser = await runOnHost(host, 'identify the user', {
    script: 'printf %s "${PGUSER:-$(id -un)}"',
    args: [],
  });
  const env: Record<string, string> = {};
  for (const server of Object.keys(options).flatMap((name) => /^(.*_PG\d+)_PATH$/.exec(name)?.[1] ?? [])) {
    const role = options[`${server}_USER`] ?? systemUser;
    if (await holds('SELECT FROM pg_roles WHERE rolname = $1 AND NOT rolcanlogin', role)) return undefined;
    // PGOPTIONS would not reach a remote process. Templates are never migrated, so they have no fence.
    if (await holds(fencedDatabase, options[`${server}_DATABASE`] ?? 'postgres'))
      env[`${server}_DATABASE`] = 'template1';
  }
  return env;
}
