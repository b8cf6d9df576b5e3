import { Client, type ClientConfig } from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { awaitedApproval, currentFailure, outcomeOf } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { sqlState } from '../../../adapters/systems/postgres/server/query.js';
import { sleepUnlessAborted } from '../../../adapters/util/poll.js';

async function sql(config: ClientConfig, text: string): Promise<unknown[]> {
  const client = new Client(config).on('error', () => undefined);
  try {
    await client.connect();
    return [await client.query<unknown[]>({ text, rowMode: 'array' })]
      .flat()
      .flatMap(({ rows }) => rows.flat());
  } finally {
    await client.end();
  }
}

/** Each call adds a partition with a row and changes a password. Every fourth drops the three oldest partitions. */
const schema = `
  CREATE ROLE keeper LOGIN PASSWORD 'keeper'; CREATE ROLE rotated LOGIN; CREATE SCHEMA keeper AUTHORIZATION keeper;
  CREATE FUNCTION keeper.rotate(n int) RETURNS text LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
    EXECUTE format('ALTER ROLE rotated PASSWORD %L', n);
    RETURN keeper.password();
  END $$;
  CREATE FUNCTION keeper.password() RETURNS text LANGUAGE sql SECURITY DEFINER AS $$ SELECT rolpassword FROM pg_authid WHERE rolname = 'rotated' $$;
  SET ROLE keeper; CREATE TABLE keeper.event (n int, password text, updates int DEFAULT 0) PARTITION BY LIST (n);
  CREATE FUNCTION keeper.maintain() RETURNS int LANGUAGE plpgsql AS $$
  DECLARE newest int := (SELECT coalesce(max(n), 0) + 1 FROM event); oldest int := (SELECT min(n) FROM event);
  BEGIN
    ASSERT keeper.password() IS NOT DISTINCT FROM (SELECT password FROM event WHERE n = newest - 1), 'lost a password';
    IF newest % 4 = 0 THEN EXECUTE format('DROP TABLE event_%s, event_%s, event_%s', oldest, oldest + 1, oldest + 2); END IF;
    EXECUTE format('CREATE TABLE event_%1$s (LIKE event INCLUDING ALL); GRANT SELECT ON event_%1$s TO rotated;
                    ALTER TABLE event ATTACH PARTITION event_%1$s FOR VALUES IN (%1$s)', newest);
    INSERT INTO event VALUES (newest, rotate(newest));
    UPDATE event SET updates = updates + 1;
    RETURN newest;
  END $$`;

/** The errors of a client whose cluster is fenced or not running yet. */
const isTurnedAway = (error: unknown): boolean => /^(?:28|57P|58P01|E[A-Z]{4}|$)/.test(sqlState(error));

test.each([
  { version: '14.23', from: 'rows' },
  { version: '16.14', from: 'standby' },
] as const)('partitions and passwords change throughout an upgrade from $version ($from)', async (sample) => {
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  const [acknowledged, errors]: [unknown[], unknown[]] = [[], []];
  let servers: ClientConfig[];
  let maintaining: Promise<void>;
  async function maintain(): Promise<void> {
    for (let turn = 0; await sleepUnlessAborted(1000, stopped.signal);) {
      const config = { ...servers[turn % 2], user: 'keeper', password: 'keeper', options: '' };
      await sql(config, 'SELECT maintain()').then(
        ([n]) => acknowledged.push(n),
        (error: unknown) => (isTurnedAway(error) ? turn++ : errors.push(error)),
      );
    }
  }
  await runMigrationScenario({
    sample,
    rows: 100,
    migration: {
      observe: { for: '3s', acceptance: true },
      cutover: { approval: true, maxWritePause: '10s' },
    },
    async before({ pair, cluster }) {
      servers = [pair.source.connection('pg-1'), pair.destination.connection('new-1')];
      await sql(pair.source.connection('pg-1'), schema);
      maintaining = maintain();
      return cluster;
    },
    async during(context) {
      for (const moves of [0, 1, 2, 3]) {
        const state = await context.until(
          'an approval is needed',
          (s) =>
            currentFailure(s) !== undefined ||
            (awaitedApproval(s) !== undefined && migrationIn(s)?.switches.length === moves),
        );
        expect([currentFailure(state), errors]).toEqual([undefined, []]);
        const count = acknowledged.length;
        await expect.poll(() => acknowledged.length, { timeout: 20_000 }).toBeGreaterThan(count);
        if (moves === 1) await context.handle.rollback({ by: 'the test' });
        else await context.handle.approve({ by: 'the test', planHash: state.plan?.hash });
      }
    },
    async after(_, { state }) {
      stopped.abort();
      await maintaining;
      expect([outcomeOf(state), state.leftUndone, errors]).toEqual(['completed', [], []]);
      // A lost transaction would make a later one use its number again.
      expect(acknowledged).toEqual([...new Set(acknowledged)]);
      const checks = `SELECT DISTINCT n + updates - 1 FROM keeper.event;
        SELECT DISTINCT relreplident FROM pg_class WHERE relnamespace = 'keeper'::regnamespace`;
      expect(await sql({ ...servers[1] }, checks)).toEqual([acknowledged.at(-1), 'd']);
    },
  });
});
