import type { Codes } from './explained.js';

/** Refusals of an upgrade of PostgreSQL. */
export const ofPostgres: Codes = {
  PG_PRIVILEGES: {
    means: 'The role that rollgate connects as is no superuser.',
    help: '`ALTER ROLE … SUPERUSER`.',
    see: 'docs/systems/postgres-switchover.md#privileges',
  },
  PG_LOG_GONE: {
    means: 'A replica asks for log that the primary has removed, and has no archive to take it from.',
    help: '`rollgate grow FILE --rebuild NODE` makes it anew.',
    see: 'docs/systems/postgres-growth.md',
  },
  PG_GROWTH_SOURCE: {
    means:
      'The members cannot feed a new replica: `wal_level` is minimal, senders or slots are too few, its slot is taken, a file of the primary cannot be read, or a replica follows the node that is to be made anew.',
    help: 'The message says which, and what is needed.',
    see: 'docs/systems/postgres-growth.md',
  },
  PG_JOINER_DISK: {
    means:
      'A node that joins has no room for its copy, or its data directory, a tablespace or its `pg_wal` cannot be replaced by a rename.',
    help: 'Use directories below the mount points, in one that belongs to the user of the server.',
    see: 'docs/systems/postgres-growth.md',
  },
  PG_JOINER_SOFTWARE: {
    means: 'The machine of a node that joins lacks programs, a preloaded library or a locale of the primary.',
    help: 'Install them there.',
  },
  PG_JOINER_SETTINGS: {
    means:
      'With the configuration that it would have, a node that joins would not start, not be reached, or could not lead. No base backup copies files outside of the data directory.',
    help: 'The message has the settings or the lines of `pg_hba.conf`, and the file.',
    see: 'docs/systems/postgres-growth.md',
  },
  PG_REPLAY_PAUSED: {
    means: 'Replay is paused on a replica.',
    help: '`SELECT pg_wal_replay_resume()`, or wait for whoever paused it.',
  },
  PG_APPLY_DELAY: {
    means:
      '`recovery_min_apply_delay` is set on the primary. After the switchover it would be a delayed replica.',
    help: 'Set it to 0 there.',
  },
  PG_DELAYED_LOG: {
    means:
      'A delayed replica has neither a slot nor a `restore_command`. After its restart the primary may have removed the log that it needs.',
    help: 'Give it one of the two; or accept that it may have to be rebuilt.',
    accept: 'delayed-replica-lost',
  },
  PG_STORAGE_WANTED: {
    means:
      'A change of storage names an engine, a relative directory, or one directory for several nodes of a machine.',
    help: 'Ask for checksums, or for an absolute directory; `{node}` in it stands for the id.',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PG_STORAGE_DIRECTORY: {
    means:
      'The place of the new storage is not empty, lacks room or lies in the data directory; or the server may not write there, or beside its data.',
    help: 'Give the user of the server an empty directory with room for the data.',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PG_STORAGE_LAYOUT: {
    means:
      'The data is not one directory that can be exchanged: it has tablespaces or a `pg_wal` elsewhere, or is a mount point.',
    help: 'The message names the path, and what to do with it.',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PG_STORAGE_PROGRAMS: {
    means: "A program that a change of storage runs is not on the node's machine.",
    help: 'Install it.',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PG_STORAGE_SETTINGS: {
    means:
      'A node has no free slot or senders for a copy of itself, writes no full pages, or is a delayed replica.',
    help: 'Change the setting that the message names.',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PG_STORAGE_UNFINISHED: {
    means: 'A node still has two storages from another change.',
    help: 'Start that change again, and accept it or roll it back.',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PG_STORAGE_ANY_STANDBY: {
    means:
      'Any replica may confirm commits (`*`), which an old storage must not. It rests after the cutover, and its node keeps the log for it.',
    help: 'Name the nodes in `synchronous_standby_names`; or accept it, with room for the log until the change is accepted.',
    accept: 'old-storage-rests',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PG_HOST_RULES: {
    means:
      '`pg_hba.conf` of a node that may take over lacks a rule by which the primary lets clients in. In a major version upgrade: of the destination.',
    help: 'Bring the files into line; or accept it where the same clients get in all the same.',
    accept: 'host-rules',
  },
  PG_BACKUP_IN_PROGRESS: {
    means: 'A base backup is taken from the node, and a stop would destroy it.',
    help: 'Wait until it has ended.',
  },
  PG_ASYNCHRONOUS: {
    means:
      'Commits wait for no replica, now or after a switchover. The upgrade itself loses nothing; but if the primary is lost by accident, its last commits are lost too.',
    help: 'Set `synchronous_standby_names`, and `synchronous_commit = on`; or accept it.',
    accept: 'asynchronous-replication',
  },
  PG_LOGICAL_SLOTS: {
    means: 'The primary has logical replication slots of which another node keeps no copy.',
    help: 'Let them follow, drop them, or create them anew afterwards; or accept that their subscribers have to be synchronised again.',
    accept: 'logical-slots-lost',
    see: 'docs/systems/postgres.md#replication-slots',
  },
  PG_REPLICA_LEFT_OUT: {
    means:
      'A replica streams from a node and is not in the cluster file. It would keep its version, and nobody would see whether it follows the new primary.',
    help: 'Add it to the nodes; or accept it.',
    accept: 'replicas-left-out',
  },
  PG_SYNCHRONIZED_SLOTS: {
    means:
      'Once this node is the primary, its `synchronized_standby_slots` names a slot that nobody uses, and logical subscribers wait for ever.',
    help: 'Name the slots of the other nodes there.',
  },
  PG_ARCHIVE_SLOT: {
    means:
      'Under Patroni: an archive (`pg_receivewal`, Barman) reads the primary by a slot that another node does not have.',
    help: 'Name it in `slots` of Patroni; or accept that the archive stays behind.',
    accept: 'archive-left-behind',
  },
  PG_ALTER_SYSTEM: {
    means: '`allow_alter_system` is off, and `ALTER SYSTEM` tells a replica whom to follow.',
    help: 'Set it to `on` for the time of the run.',
  },
  PG_WOULD_NOT_START: {
    means:
      'A start of the node was tried with its data and settings, and fails: a missing library, a setting that no server takes, a broken line in `pg_hba.conf`, an unreadable certificate. The server that runs has read them before they changed.',
    help: 'Mend what the message names.',
  },
  PG_START_UNTRIED: {
    means: 'Whether the node would start again could not be tried on its machine.',
    help: 'Let the user of the server run programs there; or accept that it may stay down until its settings are mended.',
    accept: 'start-untried',
  },
  PG_SCRATCH: {
    means: 'rollgate may not make its schema for test writes, for instance because of an event trigger.',
    help: 'Let its role make it.',
  },
  PG_MIGRATION: {
    means: 'The database is a side of a major version upgrade that is in progress.',
    help: 'Wait until that is accepted or taken back. Where no run goes on with it: `rollgate migrate discard`.',
  },
  PG_APPLICATION_NAME: {
    means: 'The primary sees no replication connection that is named like the node.',
    help: 'Set `application_name` to the id of the node in its `primary_conninfo`.',
  },
  PG_STANDBY_SETTINGS: {
    means:
      '`max_connections`, `max_worker_processes`, `max_wal_senders`, `max_prepared_transactions` or `max_locks_per_transaction` differs between the nodes. A standby that has less than its primary stops.',
    help: 'Use one value on all nodes: raise it on the replicas first, lower it on the primary first.',
  },
  PG_CANDIDATE_SETTING: {
    means:
      'A setting differs between the primary and a promotion candidate, so the switchover would change it. Per-node and tuning settings are exempt.',
    help: 'Use the same value on all nodes, or acknowledge the difference with `--accept setting/NAME`, where NAME is the setting in lower case.',
  },
  PG_UNLOGGED_DATA: {
    means:
      'The primary has unlogged tables or sequences, or a database could not be checked for them. They are not replicated, and are empty after a switchover.',
    help: 'Run `ALTER TABLE … SET LOGGED` to keep the data, or acknowledge its loss.',
    accept: 'unlogged-data-lost',
  },
  PG_PENDING_RESTART: {
    means:
      'A node has changed settings that take effect at its next restart. If it cannot start with them, a rollback does not bring it back either.',
    help: 'Revert the change, restart the node first, or acknowledge the risk.',
    accept: 'pending-restart',
  },
  PG_FOREIGN_TIMELINE: {
    means:
      'The WAL archive contains the history file of a later timeline than that of the primary. A restarted replica would try to follow it.',
    help: 'Turn archiving off on the server that created the timeline, and move its files out of the archive.',
  },
  PG_ARCHIVE_BACKLOG: {
    means:
      'WAL archiving on the primary is failing, more than a minute behind, or more than 32 files behind. A new primary does not archive those files.',
    help: 'Fix `archive_command` and wait until it has caught up. If you acknowledge the gap instead, take a new base backup after the run.',
    accept: 'archive-gap',
  },
  PG_FEW_CONNECTIONS: {
    means:
      'Applications leave fewer free connections on a node than a run needs. A step could fail, or the run could use connections that applications need.',
    help: 'Shrink the connection pools, or raise `max_connections` and `superuser_reserved_connections`.',
    accept: 'few-connections',
  },
  PG_COLLATIONS: {
    means:
      'The C library, or ICU where something is sorted by it, is of another version on some nodes. Indexes over text would be silently wrong on another primary.',
    help: 'Bring all machines to one version; or accept it and `REINDEX` at once.',
    accept: 'collation-versions',
  },
  PG_READ_ONLY: {
    means:
      '`default_transaction_read_only` is on for clients of the primary, and so for those of its successor.',
    help: 'Set it to `off`.',
  },
  PG_HOT_STANDBY: {
    means: '`hot_standby` is off. As a standby the node would answer nobody.',
    help: 'Set it to `on`.',
  },
  PG_COMMAND_LINE: {
    means:
      'On a host of kind `local`: the server has settings on its command line, or its `postgresql.conf` is outside of the data directory. It would start without them.',
    help: 'Write them into `postgresql.conf` of the data directory.',
  },
  PG_MIXED_MAJORS: { means: 'The nodes have different major versions.', help: 'Correct the addresses.' },
  PG_SEVERAL_GROUPS: {
    means: 'The cluster file has nodes of different `group`s.',
    help: 'Write one cluster file for each primary with its replicas, and leave `group` out.',
  },
  MAJOR_NEEDS_MIGRATION: {
    means: 'The target is another major version.',
    help: 'Use a major version upgrade, which goes to a second cluster.',
    see: 'docs/systems/postgres-major.md',
  },
};
