import { expect, test } from 'vitest';
import {
  keepingPrivileges,
  restoringGrants,
} from '../../../../../adapters/systems/postgres/in-place/keep-privileges.js';
import { realCluster } from '../fixture.js';

test('an extension update fails only if a role would lose access', async () => {
  const real = await realCluster({ nodes: 1, synchronous: null, artifacts: [] }, []);
  const sql = (statement: string) => real.sql('pg-1', statement);
  const update = () => sql(keepingPrivileges('ALTER EXTENSION pg_stat_statements UPDATE'));
  const outdated = () =>
    sql('SELECT name FROM pg_available_extensions WHERE installed_version <> default_version');
  try {
    await sql(`CREATE EXTENSION pg_stat_statements VERSION '1.9'; CREATE ROLE dashboard;
      GRANT ALL ON ALL TABLES IN SCHEMA public TO dashboard; GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO dashboard`);
    await expect(update()).rejects.toThrow(
      /revoke EXECUTE on public.pg_stat_statements_reset from dashboard$/,
    );
    expect(await outdated()).toHaveLength(1);
    const grant = 'GRANT EXECUTE ON ROUTINE public.pg_stat_statements_reset TO dashboard';
    expect(await sql(restoringGrants)).toEqual([{ format: grant }]);
    await sql('REVOKE ALL ON FUNCTION pg_stat_statements_reset FROM dashboard');
    await update();
    expect(await outdated()).toEqual([]);
    await sql(grant);
  } finally {
    await real.dispose();
  }
});
