import { nameMatcher, reviewedNames } from '../../reviewed-names.js';

/*
 * The settings that may differ between the primary and a promotion candidate. A difference in any other setting,
 * including one that a later version or an extension adds, blocks the plan. Names are in lower case; `*` matches any text.
 * https://www.postgresql.org/docs/18/runtime-config.html
 */

/** Settings that identify a node, locate its files, or tell it where to get WAL from. */
const perNode = `
  data_directory config_file hba_file ident_file hosts_file external_pid_file stats_temp_directory
  listen_addresses port unix_socket_* cluster_name bonjour_name event_source syslog_ident log_directory log_filename
  ssl_cert_file ssl_key_file ssl_ca_file ssl_crl_file ssl_crl_dir ssl_dh_params_file krb_server_keyfile
  primary_conninfo primary_slot_name promote_trigger_file restore_command archive_cleanup_command
  recovery_end_command recovery_target* transaction_read_only
  pg_failover_slots.primary_dsn pg_failover_slots.standby_slot_names timescaledb.last_tuned* rollgate.*`;

/** Settings that have a check of their own, which knows the values that are safe. */
const checkedElsewhere = `
  max_connections max_worker_processes max_wal_senders max_prepared_transactions max_locks_per_transaction
  synchronous_standby_names synchronized_standby_slots sync_replication_slots
  hot_standby default_transaction_read_only recovery_min_apply_delay allow_alter_system`;

/** Settings that affect performance, monitoring or only a standby, and not the result or durability of a statement. */
const tuning = `
  *_buffers huge_pages huge_page_size *work_mem hash_mem_multiplier max_stack_depth vacuum_buffer_usage_limit
  shared_memory_type dynamic_shared_memory_type min_dynamic_shared_memory max_files_per_process
  effective_cache_size *_io_concurrency io_* *_flush_after bgwriter_* *_cost
  enable_* geqo* jit* *_collapse_limit default_statistics_target cursor_tuple_fraction plan_cache_mode
  constraint_exclusion max_parallel_* min_parallel_* parallel_leader_participation
  autovacuum_* vacuum_cost_* checkpoint_* max_wal_size min_wal_size wal_keep_size max_slot_wal_keep_size
  wal_compression wal_init_zero wal_recycle wal_writer_delay commit_delay commit_siblings
  hot_standby_feedback max_standby_*_delay recovery_prefetch wal_decode_buffer_size
  wal_receiver_* wal_retrieve_retry_interval wal_sender_timeout tcp_*
  log_* logging_collector syslog_* track_activity_query_size track_functions track_*_timing update_process_title
  auto_explain.* pg_stat_statements.*`;

/** Settings that may also differ between the two clusters of a major upgrade, or that its plan checks separately. */
const perCluster = `
  archive_* wal_level wal_log_hints max_replication_slots max_active_replication_origins max_logical_replication_workers
  max_sync_workers_per_subscription idle_replication_slot_timeout password_encryption lc_messages output_plugin_libraries`;

export const treatmentOf = reviewedNames({ ignore: perNode + checkedElsewhere, note: tuning });

const isPerCluster = nameMatcher(perCluster);

/** The limits that may be higher on the target of a major upgrade, but not lower. */
export const clientLimits = ['max_connections', 'max_prepared_transactions'];

export const isComparedBetweenClusters = (name: string): boolean =>
  [...clientLimits, 'default_transaction_read_only'].includes(name) ||
  (treatmentOf(name) === 'block' && !isPerCluster.test(name));

/** Matches the text settings that cannot contain credentials, and that can therefore be displayed and stored. */
export const isHarmlessText = nameMatcher('timezone* datestyle lc_* search_path default_t* temp_tablespaces');
