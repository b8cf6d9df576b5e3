import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@temporalio/client';
import { expect, it } from 'vitest';
import {
  awaitedApproval,
  currentFailure,
  isOver,
  outcomeOf,
  phaseOf,
  type RunState,
} from '../../../core/index.js';
import { fromStandalone, runShelfScenario } from '../../../lab/scenario/shelf.js';
import type { ShelfCluster } from '../../../lab/shelf/cluster.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { runLog } from '../../machines/upgrade.js';
import { adapterWith } from '../../support/adapter-with.js';

const by = { by: 'the test' };
const isBlocked = (state: RunState): boolean => phaseOf(state) === 'blocked';
const fix = ({ directory }: ShelfCluster): void => writeFileSync(join(directory, 'adapter.fixed'), '');

/** The adapter's operation fails until the test calls `fix`. */
function withBroken(verb: string, growth?: object) {
  const scenario = fromStandalone({ onFailure: 'wait', ...growth });
  const before = async (sample: ShelfCluster) => {
    await scenario.before(sample);
    return adapterWith(
      sample,
      `[ "$verb" != ${verb} ] || [ -e "$0.fixed" ] || { echo 'disk full' >&2; exit 3; }`,
    );
  };
  return { ...scenario, before, inventory: true as const };
}

async function expectSingleMember(sample: ShelfCluster, state: RunState): Promise<void> {
  expect(state.leftUndone).toEqual([]);
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
  expect(await sample.admin('n1', 'status')).toContain('voters=n1\n');
  expect(await sample.node('n2', 'status')).toBe('');
}

it('R-FORM-2: an abort restores the standalone server, and so does a rollback of a resumed conversion', () =>
  runShelfScenario({
    ...withBroken('seed'),
    during: async (context) => {
      await context.until('the conversion fails', isBlocked);
      await context.handle.abort(by);
      expect(await context.handle.result()).toMatchObject({ leftUndone: [], seed: { mode: 'standalone' } });
      await context.sample.admin('n1', 'put', 'shape', 'round');
      await context.startAgain();
      const { run } = await context.until('the conversion fails again', isBlocked);
      const temporal = await connectTemporal();
      await new Client(temporal).workflow.getHandle(run.workflowId).terminate();
      await temporal.connection.close();
      await context.startAgain();
      await context.until('the resumed conversion fails', isBlocked);
      await context.handle.rollback(by);
    },
    after: async ({ sample }, { state }) => {
      expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
      expect(await sample.admin('n1', 'list', '')).toBe('["color","green"]\n["shape","round"]\n');
      expect(readdirSync(join(sample.directory, 'n1/data'))).toEqual(['standalone.json']);
      expect(existsSync(join(sample.directory, 'n1/data.rollgate-seed'))).toBe(false);
    },
  }));

it('R-FORM-5: an abort reports a quorum that it cannot restore, and the next run finishes the join', () =>
  runShelfScenario({
    ...withBroken('fill', { approvals: { before: ['add/n3'] } }),
    during: async (context) => {
      const blocked = await context.until('the fill fails', isBlocked);
      expect(currentFailure(blocked)).toMatchObject({ code: 'SYSTEM_REFUSED', step: 'add/n2' });
      expect(blocked).toMatchObject({ seed: { expansion: { target: 'n2', done: 0, total: 2 } } });
      await context.handle.abort(by);
      await context.until('the run is aborted', isOver);
      const aborted = await context.handle.result();
      expect(aborted).not.toHaveProperty('membership');
      expect(aborted.probeStall).toBeDefined();
      expect(aborted.leftUndone.map((u) => u.what)).toContain('joiner/n2');
      fix(context.sample);
      await context.startAgain();
      await context.until('n2 has joined', (s) => awaitedApproval(s)?.step === 'add/n3');
      expect(await context.sample.admin('n2', 'get', 'color')).toBe('green\n');
      await context.handle.rollback(by);
    },
    after: ({ sample }, { state }) => expectSingleMember(sample, state),
  }));

it('R-FORM-5: a rollback fills the second voter in order to remove it', () =>
  runShelfScenario({
    ...withBroken('fill'),
    during: async ({ until, sample, handle }) => {
      await until('the fill fails', isBlocked);
      fix(sample);
      await handle.rollback(by);
    },
    after: ({ sample }, { state }) => expectSingleMember(sample, state),
  }));

it.each([
  { lacks: 'learners', accept: 'quorum-loss-while-joining' },
  { lacks: 'live-membership', accept: 'membership-restarts' },
] as const)('R-FORM-5: grows and rolls back a service that lacks only $lacks', async ({ lacks, accept }) => {
  await runShelfScenario({
    sample: { nodes: 1, spares: 2, lacks: [lacks] },
    growth: fromStandalone({ seed: undefined, accept: [accept], approvals: { before: ['finish'] } }).growth,
    during: async ({ until, sample, handle }) => {
      await until('the cluster has grown', (s) => awaitedApproval(s)?.step === 'finish');
      expect(await sample.admin('n3', 'status')).toContain('voters=n1,n2,n3\n');
      await handle.rollback(by);
    },
    after: ({ sample }, { state }) => expectSingleMember(sample, state),
  });
});
