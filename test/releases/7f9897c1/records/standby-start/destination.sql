

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET transaction_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

CREATE SCHEMA rollgate_migration;

COMMENT ON SCHEMA rollgate_migration IS 'rollgate migration';

CREATE FUNCTION rollgate_migration.received() RETURNS text
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$SELECT value ->> 'position' FROM rollgate_migration.fact WHERE name = 'copy-of' FOR SHARE$$;

CREATE FUNCTION rollgate_migration.rollgate_ddl_guard() RETURNS event_trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
  IF current_setting('rollgate.migration', true) = 'on'
     AND (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) THEN
    RETURN;
  END IF;
  IF tg_tag <> 'REINDEX' AND (tg_tag !~ '^((CREATE|ALTER|DROP) (TABLE|INDEX|SEQUENCE|VIEW)|(CREATE|DROP) (FUNCTION|PROCEDURE|TYPE|DOMAIN)|CREATE TABLE AS|SELECT INTO|COMMENT|GRANT|REVOKE)$' OR tg_tag ~ '^(ALTER|COMMENT|GRANT|REVOKE)' AND NOT EXISTS (SELECT FROM pg_depend
  WHERE refclassid = 'pg_namespace'::regclass AND refobjid = pg_my_temp_schema())
           OR current_query() ~*  E'^(\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)*(CREATE(\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)+(UNIQUE(\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)+)?INDEX|DROP(\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)+INDEX|ALTER(\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)+TABLE\\y((\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)|"[^"]*"|''.''|[^-/''"])*\\yDETACH(\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)+PARTITION\\y((\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)|"[^"]*"|''.''|[^-/''"])*)(\\s|;|--[^\\n\\r]*[\\n\\r]|/\\*.*\\*/)*\\yCONCURRENTLY\\y') THEN
    RAISE EXCEPTION USING
      ERRCODE = 'object_not_in_prerequisite_state',
      MESSAGE = format('%s is refused until rollgate''s migration of this database (run %s) is accepted or discarded',
                       tg_tag, '01a2b61c-46e3-747e-975f-43c73e5a8bf6'),
      HINT = 'The database is being copied to another server, which a change of definitions would not reach. Temporary tables, TRUNCATE and REINDEX go on as before.';
  END IF;
END$_$;

CREATE FUNCTION rollgate_migration.rollgate_ddl_guard_drop() RETURNS event_trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
  IF current_setting('rollgate.migration', true) = 'on'
     AND (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) THEN
    RETURN;
  END IF;
  IF EXISTS (SELECT FROM pg_event_trigger_dropped_objects()
           WHERE (is_temporary OR address_names[1] ~ '^pg_temp([.]|$)') IS NOT TRUE) THEN
    RAISE EXCEPTION USING
      ERRCODE = 'object_not_in_prerequisite_state',
      MESSAGE = format('%s is refused until rollgate''s migration of this database (run %s) is accepted or discarded',
                       tg_tag, '01a2b61c-46e3-747e-975f-43c73e5a8bf6'),
      HINT = 'The database is being copied to another server, which a change of definitions would not reach. Temporary tables, TRUNCATE and REINDEX go on as before.';
  END IF;
END$_$;

CREATE FUNCTION rollgate_migration.rollgate_ddl_guard_end() RETURNS event_trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  IF current_setting('rollgate.migration', true) = 'on'
     AND (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) THEN
    RETURN;
  END IF;
  IF tg_tag <> 'REINDEX' AND (CASE
  WHEN tg_tag IN ('GRANT', 'REVOKE') THEN EXISTS (
    SELECT FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
     WHERE c.relpersistence <> 't' AND least(age(c.xmin), age(a.xmin)) <= 0)
  WHEN tg_tag IN ('CREATE FUNCTION', 'CREATE TYPE') THEN EXISTS (
    SELECT FROM pg_type
     WHERE age(xmin) <= 0 AND typnamespace <> pg_my_temp_schema() AND NOT pg_is_other_temp_schema(typnamespace))
  ELSE false END OR EXISTS (SELECT FROM pg_event_trigger_ddl_commands()
           WHERE schema_name IS DISTINCT FROM 'pg_temp' AND object_type NOT IN ('TABLE', 'SEQUENCE'))) THEN
    RAISE EXCEPTION USING
      ERRCODE = 'object_not_in_prerequisite_state',
      MESSAGE = format('%s is refused until rollgate''s migration of this database (run %s) is accepted or discarded',
                       tg_tag, '01a2b61c-46e3-747e-975f-43c73e5a8bf6'),
      HINT = 'The database is being copied to another server, which a change of definitions would not reach. Temporary tables, TRUNCATE and REINDEX go on as before.';
  END IF;
END$$;

CREATE FUNCTION rollgate_migration.stand_at_marker() RETURNS trigger
    LANGUAGE plpgsql
    AS $$BEGIN PERFORM pg_advisory_xact_lock_shared(1919708263, hashtext(NEW.name)); RETURN NEW; END$$;

SET default_tablespace = '';

SET default_table_access_method = heap;

CREATE TABLE rollgate_migration.copied (
    "table" text NOT NULL,
    from_page bigint NOT NULL,
    below_page bigint,
    rows bigint NOT NULL,
    bytes bigint NOT NULL
);

CREATE TABLE rollgate_migration.fact (
    name text NOT NULL,
    value jsonb NOT NULL
);

CREATE TABLE rollgate_migration.marker_back (
    name text NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);

CREATE TABLE rollgate_migration.marker_forward (
    name text NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);

INSERT INTO rollgate_migration.fact VALUES ('logins', '["Tenant South", "rollgate_probe", "shop_app", "tenant_north"]');
INSERT INTO rollgate_migration.fact VALUES ('superusers', '["rollgate"]');
INSERT INTO rollgate_migration.fact VALUES ('opened/destination', '{"at": "2026-12-27T06:07:48.476Z", "fence": {"from": "2026-12-27T06:07:47.904Z", "position": "0/51301F8"}, "direction": "forward", "sequences": 4, "validation": "before-cutover-1@0/5077278"}');

INSERT INTO rollgate_migration.marker_forward VALUES ('cut/v4ycil00m', '2026-12-27 06:07:41.228187+00');
INSERT INTO rollgate_migration.marker_forward VALUES ('near-forward/b9b9d2d7-9f3b-4d44-97c7-9770e7bd27da', '2026-12-27 06:07:47.874654+00');
INSERT INTO rollgate_migration.marker_forward VALUES ('fence-forward/1ba57b75-5bf1-4cf4-a60e-c7bbfda37f27', '2026-12-27 06:07:47.961769+00');

ALTER TABLE ONLY rollgate_migration.copied
    ADD CONSTRAINT copied_pkey PRIMARY KEY ("table", from_page);

ALTER TABLE ONLY rollgate_migration.fact
    ADD CONSTRAINT fact_pkey PRIMARY KEY (name);

ALTER TABLE ONLY rollgate_migration.marker_back
    ADD CONSTRAINT marker_back_pkey PRIMARY KEY (name);

ALTER TABLE ONLY rollgate_migration.marker_forward
    ADD CONSTRAINT marker_forward_pkey PRIMARY KEY (name);

CREATE TRIGGER rollgate_stand_at_marker BEFORE INSERT ON rollgate_migration.marker_forward FOR EACH ROW EXECUTE FUNCTION rollgate_migration.stand_at_marker();

ALTER TABLE rollgate_migration.marker_forward ENABLE REPLICA TRIGGER rollgate_stand_at_marker;

ALTER TABLE rollgate_migration.copied ENABLE ROW LEVEL SECURITY;

CREATE POLICY own ON rollgate_migration.copied USING ((EXISTS ( SELECT
   FROM pg_class
  WHERE ((pg_class.oid = (to_regclass(copied."table"))::oid) AND pg_has_role(pg_class.relowner, 'USAGE'::text)))));

