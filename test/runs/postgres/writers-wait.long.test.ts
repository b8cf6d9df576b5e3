import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type ClusterSpec, nodeSpec } from '../../../core/index.js';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { inCheckout } from '../../../lab/checkout.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { runScenario, type Scenario, type ScenarioContext } from '../../../lab/scenario/run.js';
import { sql } from '../../support/postgres/lag.js';

interface Fault extends Pick<Scenario, 'sample' | 'upgrade'> {
  /** Injects the fault, after which no replica can acknowledge commits on pg-2. */
  set(sample: SampleCluster): Promise<ClusterSpec>;
  /** The cause that the run must report. */
  readonly cause: RegExp;
  during?(sample: SampleCluster, until: ScenarioContext['until']): Promise<void>;
  /** Removes the fault, if it would also block the rollback. */
  repair?(sample: SampleCluster): Promise<unknown>;
}

const replicas = ['pg-2', 'pg-3'];
const reload = (sample: SampleCluster) =>
  Promise.all(replicas.map((id) => sql(sample, id, 'SELECT pg_reload_conf()')));
const rulesOf = ({ directory }: SampleCluster, node: string): string =>
  join(directory, node, 'data', 'pg_hba.conf');
const passwords = ({ directory }: SampleCluster): string => join(directory, 'replication.pgpass');

const faults: Readonly<Record<string, Fault>> = {
  'pg_hba.conf rejects all replicas': {
    async set(sample) {
      for (const id of replicas) {
        const rules = await readFile(rulesOf(sample, id), 'utf8');
        await writeFile(rulesOf(sample, id), rules.replaceAll(/^.*replication.*$/gm, ''));
      }
      await reload(sample);
      return sample.cluster;
    },
    cause: /no pg_hba\.conf entry for replication/,
    async repair(sample) {
      for (const id of replicas) {
        await appendFile(rulesOf(sample, id), 'host replication all 127.0.0.1/32 trust\n');
      }
      await reload(sample);
    },
  },
  'the password file covers only the old primary': {
    async set(sample) {
      const lines = await readFile(passwords(sample), 'utf8');
      await writeFile(passwords(sample), lines.replace('*:*', nodeSpec(sample.cluster, 'pg-1').address));
      return sample.cluster;
    },
    cause: /no password supplied/,
    async repair(sample) {
      const lines = await readFile(passwords(sample), 'utf8');
      await writeFile(passwords(sample), lines.replace(nodeSpec(sample.cluster, 'pg-1').address, '*:*'));
    },
  },
  'an operator restores a synchronous standby name that is not in the cluster file': {
    sample: { synchronous: 'FIRST 1 ("pg-3")' },
    upgrade: { accept: ['sole-synchronous-replica-down', 'replicas-left-out'] },
    set: ({ cluster }) =>
      Promise.resolve({ ...cluster, nodes: cluster.nodes.filter((n) => n.id !== 'pg-3') }),
    async during(sample, until) {
      const blocked = await until('the rule is not given back', (s) => s.status.kind === 'blocked');
      expect(blocked.stall).toBeUndefined();
      expect(currentFailure(blocked)?.message).toMatch(/synchronous_standby_names on pg-2 .* 1 of \(pg-3/);
      await sql(sample, 'pg-2', 'ALTER SYSTEM RESET synchronous_standby_names');
      await reload(sample);
    },
    cause: /pg-3 streams from pg-1 .*cluster file/,
  },
};

describe('R-SAGA-7: commits stall after a switchover without preflight checks', () => {
  it.each(Object.entries(faults))('%s: reports the cause, and a rollback resolves it', async (_, fault) => {
    const { state } = await runScenario({
      env: { ROLLGATE_PLUGINS: inCheckout('test/support/plugin/unchecked.mjs') },
      sample: fault.sample,
      upgrade: { onFailure: 'wait', timeouts: { start: '5s' }, ...fault.upgrade },
      before: async (sample) => ({ ...(await fault.set(sample)), system: 'unchecked' }),
      during: async ({ sample, handle, until }) => {
        await fault.during?.(sample, until);
        const { stall } = await until(
          'it is known why writers wait',
          (s) => s.stall !== undefined && s.stall.causes.length > 0,
        );
        expect(stall?.what).toMatch(/^commits on pg-2 /);
        expect(stall?.causes.map((c) => c.message).join()).toMatch(fault.cause);
        await handle.rollback({ by: 'the test', reason: 'writes first' });
        await until('writes pass', (s) => s.stall === undefined);
        await sql(sample, 'pg-2', 'CREATE TABLE public.passes ()');
        await fault.repair?.(sample);
        const { status } = await handle.status();
        if (status.kind === 'blocked') await handle.retry({ by: 'the test' });
      },
    });
    expect(outcomeOf(state), state.timeline.map((e) => `${e.at} ${e.text}`).join('\n')).toBe('rolled-back');
    expect(state.writes?.lost).toBe(0);
    expect(state.borrowed).toEqual([]);
  });

  it('a nonexistent synchronous standby keeps the run from finishing, but not from rolling back', async () => {
    const { state } = await runScenario({
      upgrade: { onFailure: 'wait', approvals: { before: ['finish'] } },
      during: async ({ sample, handle, until }) => {
        const { plan } = await until('it is to end', (s) => awaitedApproval(s) !== undefined);
        await sql(sample, 'pg-2', "ALTER SYSTEM SET synchronous_standby_names = 'ghost'");
        await sql(sample, 'pg-2', 'SELECT pg_reload_conf()');
        await until('writers wait', (s) => s.stall !== undefined);
        await handle.approve({ by: 'the test', step: 'finish', planHash: plan?.hash });
        const blocked = await until('it is blocked', (s) => s.status.kind === 'blocked');
        expect(currentFailure(blocked)?.code).toBe('WRITES_WAIT');
        await handle.rollback({ by: 'the test', reason: 'writes first' });
        await until('writes pass', (s) => s.stall === undefined);
      },
    });
    expect(outcomeOf(state), state.timeline.map((e) => `${e.at} ${e.text}`).join('\n')).toBe('rolled-back');
    expect(state.writes?.lost).toBe(0);
    expect(state.borrowed).toEqual([]);
  });
});
