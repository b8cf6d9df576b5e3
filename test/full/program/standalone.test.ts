import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isOver, outcomeOf, type RunState } from '../../../core/index.js';
import { seedOrder } from '../../../core/kinds/cluster-growth/seed.js';
import type { PlannedFault } from '../../../lab/faults.js';
import { fromStandalone, runShelfScenario } from '../../../lab/scenario/shelf.js';
import { runLog } from '../../machines/upgrade.js';

/** Each of these calls writes a checkpoint, or installs a node's new version. */
const calls = {
  advanceSeed: seedOrder.length,
  recordExpansion: 4,
  clearNode: 2,
  fillNode: 2,
  enrollNode: 2,
  restartMembers: 2,
  admitNode: 2,
  noteProven: 1,
  installArtifact: 3,
};

const faults: PlannedFault[] = [
  ...Object.entries(calls).flatMap(([activity, count]) =>
    Array.from({ length: count }, (_, i) => ({ activity, nth: i + 1, at: 'after' as const })),
  ),
  // These checkpoints are in the middle of an activity. The first kill finds the cluster without a quorum.
  ...[1, 2].flatMap((nth) => [
    { activity: 'enrollNode', nth, at: 'during' as const, step: 'fill' },
    { activity: 'admitNode', nth, at: 'during' as const, step: 'admit' },
  ]),
];

function expectProven(state: RunState): void {
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
}

it('R-FORM-3, R-SAGA-1: a standalone server without learners, follower reads or transfer grows and is upgraded, with a kill at each checkpoint', async () => {
  const { fired } = await runShelfScenario({
    ...fromStandalone(),
    upgrade: {},
    faults,
    during: async (context) => {
      await context.until('the cluster has grown', isOver);
      expectProven(await context.handle.result());
      const modeFile = join(context.sample.directory, 'n1/data.rollgate-mode.json');
      expect(JSON.parse(readFileSync(modeFile, 'utf8'))).toMatchObject({
        mode: 'cluster',
        checkpoint: 'member-added/n3',
        expansion: { done: 2, total: 2 },
      });
      await context.startAgain();
    },
    after: async ({ sample }, { state }) => {
      expectProven(state);
      for (const id of ['n1', 'n2', 'n3']) {
        expect(await sample.admin(id, 'status')).toMatch(/^version=2.0.0$.*^voters=n1,n2,n3$/ms);
        expect(await sample.admin(id, 'export')).toContain('["color","green"]');
      }
    },
  });
  expect(fired).toHaveLength(faults.length);
});
