/**
 * Returns SQL for a sample shop database with features that a major upgrade must preserve: forced row-level
 * security, extensions created by a non-superuser, a domain over an extension type, nested partitions, a
 * deferred foreign key, identity and generated columns, an outbox trigger, quoted names, views, and a table
 * without a primary key.
 * @param rows the row count of the largest table
 */
export const shop = (rows: number): string => `
  CREATE ROLE shop_owner NOLOGIN;
  CREATE ROLE shop_app LOGIN PASSWORD 'app' IN ROLE shop_owner;
  ALTER ROLE shop_app SET statement_timeout = '30s';
  CREATE ROLE tenant NOLOGIN;
  CREATE ROLE tenant_north LOGIN PASSWORD 'app' IN ROLE tenant;
  CREATE ROLE "Tenant South" LOGIN PASSWORD 'app' IN ROLE tenant;
  DO $$ BEGIN EXECUTE format('GRANT CREATE ON DATABASE %I TO shop_owner', current_database()); END $$;
  CREATE SCHEMA shop AUTHORIZATION shop_owner;
  CREATE SCHEMA "Back Office" AUTHORIZATION shop_owner;

  SET ROLE shop_owner;
  CREATE EXTENSION citext WITH SCHEMA shop;
  CREATE EXTENSION btree_gist WITH SCHEMA shop;
  CREATE TYPE shop.state AS ENUM ('new', 'paid', 'sent');
  CREATE DOMAIN shop.email AS shop.citext CHECK (VALUE::text LIKE '%_@_%');
  CREATE SEQUENCE shop.receipt INCREMENT 5 START 100;
  CREATE TABLE shop.customer (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    name text NOT NULL,
    email shop.email UNIQUE,
    data jsonb NOT NULL DEFAULT '{}',
    tags text[] NOT NULL DEFAULT '{}'
  );
  CREATE TABLE shop.orders (
    id bigserial PRIMARY KEY,
    customer bigint NOT NULL REFERENCES shop.customer,
    state shop.state NOT NULL DEFAULT 'new',
    amount numeric(12, 4) NOT NULL,
    double_amount numeric GENERATED ALWAYS AS (amount * 2) STORED,
    weight double precision,
    at timestamptz NOT NULL DEFAULT clock_timestamp(),
    note text
  );
  CREATE INDEX orders_customer ON shop.orders (customer) WHERE state <> 'sent';
  CREATE TABLE shop.line (
    orders bigint NOT NULL REFERENCES shop.orders DEFERRABLE INITIALLY DEFERRED,
    no smallint NOT NULL,
    product text NOT NULL,
    PRIMARY KEY (orders, no)
  );
  CREATE TABLE shop.outbox (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    orders bigint NOT NULL,
    what jsonb NOT NULL
  );
  CREATE INDEX outbox_orders ON shop.outbox (orders);
  CREATE TABLE shop.invoice (
    id uuid PRIMARY KEY,
    tenant name NOT NULL DEFAULT current_user,
    amount numeric(12, 2) NOT NULL CHECK (amount > 0)
  );
  ALTER TABLE shop.invoice ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
  CREATE POLICY own ON shop.invoice TO tenant USING (tenant = current_user);
  GRANT USAGE ON SCHEMA shop TO tenant;
  GRANT SELECT, INSERT ON shop.invoice TO tenant;
  CREATE TABLE shop.event (at date NOT NULL, id int NOT NULL, what bytea, PRIMARY KEY (at, id)) PARTITION BY RANGE (at);
  CREATE TABLE shop.event_2025 PARTITION OF shop.event FOR VALUES FROM ('2025-01-01') TO ('2026-01-01');
  CREATE TABLE shop.event_2026 PARTITION OF shop.event FOR VALUES FROM ('2026-01-01') TO ('2027-01-01') PARTITION BY HASH (id);
  CREATE TABLE shop.event_2026_even PARTITION OF shop.event_2026 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
  CREATE TABLE shop.event_2026_odd PARTITION OF shop.event_2026 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
  CREATE TABLE shop.log (line text, at timestamptz DEFAULT clock_timestamp());
  ALTER TABLE shop.log REPLICA IDENTITY FULL;
  CREATE TABLE "Back Office"."Price List" (
    "SKU" text NOT NULL,
    "Valid" daterange NOT NULL,
    "Net price" numeric(10, 2) NOT NULL,
    PRIMARY KEY ("SKU", "Valid"),
    EXCLUDE USING gist ("SKU" WITH =, "Valid" WITH &&)
  );
  CREATE VIEW shop.open_orders AS SELECT id, amount FROM shop.orders WHERE state <> 'sent';
  CREATE VIEW "Back Office"."Open by customer" AS
    SELECT c.name, count(*) AS "Orders" FROM shop.open_orders o JOIN shop.orders USING (id) JOIN shop.customer c ON c.id = customer GROUP BY 1;
  DO $$ BEGIN
    IF current_setting('server_version_num')::int >= 150000 THEN
      ALTER VIEW "Back Office"."Open by customer" SET (security_invoker);
    END IF;
  END $$;
  CREATE FUNCTION shop.stamp() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN
    NEW.note := coalesce(NEW.note, '') || '; stamped';
    RETURN NEW;
  END $$;
  CREATE TRIGGER stamp BEFORE INSERT ON shop.orders FOR EACH ROW EXECUTE FUNCTION shop.stamp();
  RESET ROLE;

  INSERT INTO shop.customer (name, email, data, tags)
    SELECT 'customer ' || i, 'C' || i || '@example.org', jsonb_build_object('n', i, 'half', i / 2.0), ARRAY['a' || i, NULL, 'tab' || chr(9)]
    FROM generate_series(1, greatest(10, ${rows} / 100)) i;
  INSERT INTO shop.orders (customer, amount, weight, note)
    SELECT 1 + i % greatest(10, ${rows} / 100), i / 7.0, CASE WHEN i % 50 = 0 THEN '-0'::float8 ELSE i / 3.0 END,
           CASE WHEN i % 5 = 0 THEN NULL ELSE 'line' || chr(10) || chr(92) || i END
    FROM generate_series(1, ${rows}) i;
  INSERT INTO shop.line SELECT i, no, 'product ' || (i * no) % 97
    FROM generate_series(10, ${rows}, 10) i, generate_series(1, 2) no;
  INSERT INTO shop.invoice SELECT md5(i::text)::uuid, CASE WHEN i % 2 = 0 THEN 'tenant_north' ELSE 'Tenant South' END, i
    FROM generate_series(1, greatest(10, ${rows} / 10)) i;
  INSERT INTO shop.event SELECT '2025-06-01'::date + i % 400, i, decode(md5(i::text), 'hex')
    FROM generate_series(1, greatest(10, ${rows} / 4)) i;
  INSERT INTO shop.log SELECT 'line ' || i % 10 FROM generate_series(1, greatest(10, ${rows} / 10)) i;
  INSERT INTO "Back Office"."Price List" SELECT 'sku ' || i, daterange('2025-01-01', NULL), i FROM generate_series(1, 100) i;
  SELECT setval('shop.receipt', 100 + 5 * ${rows});

  SET ROLE shop_owner;
  CREATE FUNCTION shop.tell() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN
    INSERT INTO shop.outbox (orders, what) VALUES (NEW.id, jsonb_build_object('state', NEW.state, 'amount', NEW.amount));
    RETURN NULL;
  END $$;
  CREATE TRIGGER tell AFTER INSERT OR UPDATE OF state ON shop.orders FOR EACH ROW EXECUTE FUNCTION shop.tell();
  RESET ROLE;
  ANALYZE;
`;
