/** The statement with which an operator confirms that writes on a fenced cluster have been dealt with. */
export const resolveForeignWrites = `INSERT INTO rollgate_migration.fact VALUES ('fenced-writes-resolved', to_jsonb(pg_current_wal_insert_lsn()))
  ON CONFLICT (name) DO UPDATE SET value = excluded.value`;

/** Prefix for statements that stand for a faulty copy: the audit ignores them, so only a comparison finds them. */
export const hiddenFromAudit = `INSERT INTO rollgate_migration.fact VALUES ('fenced-writes-resolved', '"FFFF/0"');`;
