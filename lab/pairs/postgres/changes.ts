import { execFile } from 'node:child_process';
import { chmod, chown, mkdir, readFile, rename, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { NodeId } from '../../../core/index.js';
import { prepareGoTool } from '../../etcd/binaries.js';
import { replicationUser } from '../../postgres/configuration.js';
import { writeOwned } from '../../postgres/first-node.js';
import { until } from '../../postgres/sample-cluster.js';
import type { PostgresChange, Servers } from './servers.js';

const run = promisify(execFile);

/** Returns multi-host connection options that always reach the primary, as a virtual IP would. */
const multiHostOptions = (s: Servers) => ({
  host: s.all.nodes.map((n) => n.address.split(':')[0]).join(),
  port: s.ids.map(s.port).join(),
  target_session_attrs: 'read-write',
});

const setRoleOptions = (settings: Readonly<Record<string, string>>) => async (s: Servers) =>
  s.query(
    s.node(1),
    Object.entries(settings)
      .map(([name, value]) => `ALTER ROLE rollgate SET ${name} = '${value}'`)
      .join(';'),
  );

const waitForRow = (s: Servers, sql: string): Promise<boolean> =>
  until(
    'the query returns a row',
    async () => (await s.query(await s.primary(), sql)).length > 0,
    30_000,
  ).then(
    () => true,
    () => false,
  );

/** Returns a setup step that runs pg_receivewal in a loop, so that it reconnects to the current primary. */
const archive =
  (...extraArgs: string[]) =>
  async (s: Servers) => {
    const directory = join(s.sample.directory, 'archive');
    await mkdir(directory);
    const conninfo = Object.entries({
      ...multiHostOptions(s),
      user: replicationUser,
      passfile: join(s.sample.directory, 'replication.pgpass'),
    });
    const binary = join(s.sample.cluster.artifacts['17.5']?.path ?? '', 'bin/pg_receivewal');
    const args = [
      '-n',
      '-D',
      directory,
      '-d',
      conninfo.map((pair) => pair.join('=')).join(' '),
      ...extraArgs,
    ];
    s.run('sh', ['-c', 'while :; do "$@"; sleep 1; done', 'sh', binary, ...args]);
    await until('the archive streams', async () => (await s.query(s.node(1), archiving)).length > 0);
  };
const archiving = "SELECT FROM pg_stat_replication WHERE application_name = 'pg_receivewal'";

const checkArchiver = async (s: Servers): Promise<string | undefined> =>
  (await waitForRow(s, archiving)) ? undefined : 'pg_receivewal does not stream from the new primary';

const makeDirectory = async (s: Servers, path: string): Promise<string> => {
  const directory = join(s.sample.directory, path);
  await mkdir(directory);
  if (s.owner) await chown(directory, s.owner.uid, s.owner.gid);
  return directory;
};

const replicas = (s: Servers): readonly NodeId[] => s.ids.slice(1);

/** Real-world variations of a PostgreSQL cluster, which the pairwise test (`../main.ts`) combines. */
export const postgresChanges: readonly PostgresChange[] = [
  // How replicas find their primary.
  {
    name: 'several-hosts',
    expects: 'possible',
    of: ['host'],
    conninfo: multiHostOptions,
    async checkDependents(s) {
      for (const id of replicas(s)) {
        const [row] = await s.query(id, "SELECT current_setting('primary_conninfo') AS now");
        if (!s.ids.every((node) => String(row?.now).includes(s.port(node))))
          return `${id} has lost its list of hosts: ${String(row?.now)}`;
      }
      return undefined;
    },
  },
  {
    name: 'usual-port-left-out',
    expects: 'possible',
    of: ['host'],
    address: (number) => `127.54.32.${number}:5432`,
    conninfo: () => ({ port: undefined }),
  },
  { name: 'host-by-name', expects: /localhost/, of: ['host'], conninfo: () => ({ host: 'localhost' }) },
  {
    name: 'host-and-its-address',
    expects: 'possible',
    of: ['host'],
    conninfo: () => ({ host: 'db-1.example', hostaddr: '127.0.0.1' }),
  },
  { name: 'conninfo-in-postgresql-conf', expects: 'possible', of: ['place'], conninfoIn: 'postgresql.conf' },
  {
    name: 'conninfo-in-included-file',
    expects: 'possible',
    of: ['place'],
    conninfoIn: 'replication.conf',
    settings: { include_if_exists: 'replication.conf' },
  },
  {
    name: 'options-in-conninfo',
    expects: 'possible',
    conninfo: () => ({
      options: '-c wal_sender_timeout=30s -c client_min_messages=warning',
      keepalives_idle: '30',
    }),
  },
  {
    name: 'password-in-conninfo',
    expects: 'possible',
    of: ['password'],
    conninfo: () => ({ password: `it's \\ "here"`, passfile: undefined }),
    prepare: (s) => s.query(s.node(1), `ALTER ROLE ${replicationUser} PASSWORD 'it''s \\ "here"'`),
  },
  {
    name: 'password-file-knows-one-server',
    expects: /REPLICATION_LOGIN/,
    of: ['password'],
    async files(s) {
      const file = join(s.sample.directory, 'replication.pgpass');
      const all = await readFile(file, 'utf8');
      await writeOwned(file, all.replace('*:*', `*:${s.port(s.node(1))}`), s.owner);
    },
  },
  {
    name: 'rules-for-the-present-primary-only',
    expects: /REPLICATION_LOGIN/,
    of: ['hba'],
    async files(s) {
      for (const id of replicas(s)) {
        const file = s.data(id, 'pg_hba.conf');
        await writeFile(file, (await readFile(file, 'utf8')).replace(/^host +replication.*$/m, ''));
      }
    },
  },
  {
    name: 'client-certificates',
    expects: 'possible',
    of: ['hba'],
    conninfo: (s) => ({
      sslmode: 'verify-ca',
      sslrootcert: join(s.sample.directory, 'tls/ca.pem'),
      sslcert: join(s.sample.directory, 'tls/client.pem'),
      sslkey: join(s.sample.directory, 'tls/client.key'),
    }),
    settings: (s) => ({
      ssl: 'on',
      ssl_ca_file: join(s.sample.directory, 'tls/ca.pem'),
      ssl_cert_file: join(s.sample.directory, 'tls/server.pem'),
      ssl_key_file: join(s.sample.directory, 'tls/server.key'),
    }),
    async files(s) {
      const tls = await makeDirectory(s, 'tls');
      await run((await prepareGoTool('certificates')).program, [tls]);
      for (const name of ['ca.pem', 'server.pem', 'server.key', 'client.pem', 'client.key']) {
        await chmod(join(tls, name), 0o600);
        if (s.owner) await chown(join(tls, name), s.owner.uid, s.owner.gid);
      }
      for (const id of s.ids) {
        const file = s.data(id, 'pg_hba.conf');
        const rules = await readFile(file, 'utf8');
        await writeFile(file, rules.replace(/^host( +replication.*)$/m, 'hostssl$1 clientcert=verify-ca'));
      }
    },
    file: (cluster, s) => ({
      ...cluster,
      settings: { ...cluster.settings, tls: { ca: join(s.sample.directory, 'tls/ca.pem') } },
    }),
  },
  { name: 'no-slots', expects: 'possible', slotless: true },
  {
    name: 'slots-that-come-and-go',
    expects: 'possible',
    slotless: true,
    settings: { wal_receiver_create_temp_slot: 'on' },
  },

  // Other replicas, WAL consumers and sessions.
  {
    name: 'fourth-replica-not-in-file',
    expects: /pg-4/,
    of: ['nodes'],
    sample: { nodes: 4 },
    file: (cluster) => ({ ...cluster, nodes: cluster.nodes.filter((n) => n.id !== 'pg-4') }),
    checkDependents: async (s) =>
      (await waitForRow(s, "SELECT FROM pg_stat_replication WHERE application_name = 'pg-4'"))
        ? undefined
        : 'pg-4 does not stream from the new primary',
  },
  {
    name: 'delayed-replica',
    expects: /pg-4/,
    of: ['nodes'],
    stays: { slot: 'pg_4', node: 'pg-4' },
    sample: { nodes: 4 },
    settings: (_, id): Readonly<Record<string, string>> =>
      id === 'pg-4' ? { recovery_min_apply_delay: '1h' } : {},
  },
  {
    name: 'cascading-replica',
    expects: /pg-4/,
    of: ['nodes', 'host'],
    sample: { nodes: 4 },
    async afterStart(s) {
      const [row] = await s.query(s.node(4), "SELECT current_setting('primary_conninfo') AS now");
      const conninfo = String(row?.now)
        .replaceAll(s.port(s.node(1)), s.port(s.node(2)))
        .replaceAll("'", "''");
      await s.query(s.node(2), "SELECT pg_create_physical_replication_slot('pg_4', true)");
      await writeFile(
        s.data(s.node(4), 'postgresql.auto.conf'),
        `primary_conninfo = '${conninfo}'\nprimary_slot_name = 'pg_4'\n`,
      );
      await s.query(s.node(4), 'SELECT pg_reload_conf()');
      await until('pg-4 streams from pg-2', async () => {
        const rows = await s.query(s.node(2), 'SELECT FROM pg_stat_replication');
        return rows.length === 1;
      });
      await s.query(s.node(1), "SELECT pg_drop_replication_slot('pg_4')");
    },
  },
  {
    name: 'archive-by-slot',
    expects: /archive_log|PG_ARCHIVE_SLOT/,
    of: ['archive'],
    async afterStart(s) {
      await s.query(s.node(1), "SELECT pg_create_physical_replication_slot('archive_log', true)");
      await archive('-S', 'archive_log')(s);
    },
    checkDependents: checkArchiver,
  },
  {
    name: 'archive-without-slot',
    expects: 'possible',
    of: ['archive'],
    afterStart: archive(),
    checkDependents: checkArchiver,
  },
  {
    name: 'logical-slot',
    expects: /PG_LOGICAL_SLOTS/,
    stays: { slot: 'cdc' },
    sample: { logical: true },
    afterStart: (s) => s.query(s.node(1), "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')"),
    checkDependents: async (s) =>
      (await waitForRow(s, "SELECT FROM pg_replication_slots WHERE slot_name = 'cdc'"))
        ? undefined
        : 'the logical slot cdc is not on the new primary',
  },
  {
    name: 'everything-published',
    expects: 'possible',
    sample: { logical: true },
    afterStart: (s) => s.query(s.node(1), 'CREATE PUBLICATION everything FOR ALL TABLES'),
  },
  {
    name: 'backup-in-progress',
    expects: /PG_BACKUP_IN_PROGRESS/,
    afterStart: async (s) => (await s.open(s.node(1))).query("SELECT pg_backup_start('nightly', true)"),
  },
  {
    name: 'forgotten-transaction',
    expects: /transaction/,
    afterStart: async (s) => (await s.open(s.node(2), 'app')).query('BEGIN; SELECT count(*) FROM entry'),
  },
  {
    name: 'prepared-transaction',
    expects: 'possible',
    settings: { max_prepared_transactions: '10' },
    afterStart: (s) =>
      s.query(s.node(1), "BEGIN; INSERT INTO entry VALUES (-1); PREPARE TRANSACTION 'payment-7'"),
    checkDependents: async (s) =>
      (await waitForRow(s, "SELECT FROM pg_prepared_xacts WHERE gid = 'payment-7'"))
        ? undefined
        : 'the prepared transaction is gone',
  },

  // Synchronous replication.
  {
    name: 'first-of-names',
    expects: 'possible',
    of: ['commits'],
    sample: { synchronous: 'FIRST 1 ("pg-2", "pg-3", "pg-1")' },
  },
  { name: 'anybody', expects: 'possible', of: ['commits'], sample: { synchronous: '*' } },
  {
    name: 'two-of-three',
    expects: /sole-synchronous|NO_QUORUM/,
    of: ['commits'],
    sample: { synchronous: 'ANY 2 (*)' },
  },
  { name: 'nobody', expects: /PG_ASYNCHRONOUS/, of: ['commits'], sample: { synchronous: null } },
  {
    name: 'only-the-replicas-of-today',
    expects: /COMMITS_WOULD_WAIT|NO_QUORUM/,
    of: ['commits'],
    sample: { synchronous: 'FIRST 1 ("pg-2")' },
  },
  { name: 'commits-wait-for-replay', expects: 'possible', settings: { synchronous_commit: 'remote_apply' } },

  // Settings.
  { name: 'alter-system-off', expects: /PG_ALTER_SYSTEM/, settings: { allow_alter_system: 'off' } },
  {
    name: 'socket-elsewhere',
    expects: 'possible',
    settings: (s) => ({ unix_socket_directories: join(s.sample.directory, 'sockets') }),
    files: (s) => makeDirectory(s, 'sockets'),
  },
  {
    name: 'archive-command-fails',
    expects: /PG_ARCHIVE_BACKLOG/,
    of: ['archive-command'],
    settings: { archive_mode: 'on', archive_command: 'false' },
    async afterStart(s) {
      await s.query(s.node(1), "SELECT pg_create_restore_point('lab'); SELECT pg_switch_wal()");
      await waitForRow(s, 'SELECT FROM pg_stat_archiver WHERE failed_count > 0');
    },
  },
  {
    name: 'archive-command-of-the-manual',
    expects: 'possible',
    of: ['archive-command'],
    settings: (s) => ({
      archive_mode: 'on',
      archive_command: `test ! -f ${s.sample.directory}/log/%f && cp %p ${s.sample.directory}/log/%f`,
      restore_command: `cp ${s.sample.directory}/log/%f %p`,
    }),
    files: (s) => makeDirectory(s, 'log'),
  },
  { name: 'feedback', expects: 'possible', settings: { hot_standby_feedback: 'on' } },
  { name: 'no-log-kept', expects: 'possible', settings: { wal_keep_size: '0' } },
  { name: 'own-log-files', expects: 'possible', settings: { logging_collector: 'on', log_directory: 'log' } },
  {
    name: 'preloaded-extension',
    expects: 'possible',
    settings: { shared_preload_libraries: 'pg_stat_statements' },
    of: ['preload'],
    afterStart: (s) => s.query(s.node(1), 'CREATE EXTENSION pg_stat_statements'),
  },
  {
    name: 'log-on-another-disk',
    expects: 'possible',
    async files(s) {
      for (const id of s.ids) {
        const to = join(s.sample.directory, `pg_wal-${id}`);
        await rename(s.data(id, 'pg_wal'), to);
        await symlink(to, s.data(id, 'pg_wal'));
      }
    },
  },

  // Settings and restrictions that affect rollgate's role.
  {
    name: 'role-only-reads',
    expects: 'possible',
    afterStart: setRoleOptions({ default_transaction_read_only: 'on' }),
  },
  {
    name: 'role-in-a-hurry',
    expects: 'possible',
    afterStart: setRoleOptions({ statement_timeout: '2s', lock_timeout: '500ms' }),
  },
  {
    name: 'role-never-idle',
    expects: 'possible',
    afterStart: setRoleOptions({ idle_session_timeout: '1s', idle_in_transaction_session_timeout: '1s' }),
  },
  {
    name: 'role-with-other-formats',
    expects: 'possible',
    afterStart: setRoleOptions({
      datestyle: 'SQL, DMY',
      intervalstyle: 'sql_standard',
      bytea_output: 'escape',
      standard_conforming_strings: 'off',
      search_path: 'nowhere',
      timezone: 'Asia/Kolkata',
    }),
  },
  {
    name: 'no-ddl-without-migration',
    expects: /ddl|event trigger/i,
    afterStart: (s) =>
      s.query(
        s.node(1),
        `CREATE FUNCTION no_ddl() RETURNS event_trigger LANGUAGE plpgsql AS
           $$ BEGIN RAISE EXCEPTION 'DDL comes by migrations only'; END $$;
         CREATE EVENT TRIGGER no_ddl ON ddl_command_start EXECUTE FUNCTION no_ddl()`,
      ),
  },

  // Cluster file variations.
  {
    name: 'capitals-and-underscores',
    expects: 'possible',
    of: ['nodes', 'commits'],
    sample: { prefix: 'PG_Node' },
  },
  {
    name: 'primary-last-in-file',
    expects: 'possible',
    file: (cluster) => ({ ...cluster, nodes: cluster.nodes.toReversed() }),
  },
];
