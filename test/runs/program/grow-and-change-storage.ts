import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import {
  currentFailure,
  isOver,
  outcomeOf,
  phaseOf,
  type RunState,
  awaitedApproval,
} from '../../../core/index.js';
import { everyReply, storageActivities } from '../../../lab/scenario/crash/scenario.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import { runLog } from '../../machines/upgrade.js';
import { adapterWith } from '../../support/adapter-with.js';
import { alterJournal } from '../../support/shelf-journal.js';

const faults = everyReply({
  activities: [
    ...(['clearNode', 'fillNode', 'startJoiner', 'admitNode', 'noteProven'] as const),
    ...storageActivities,
  ],
});

/** Pauses the adapter between the two comparisons of n3, until the test has corrupted the new copy. */
const waitForCorruption = `if [ "$verb $ROLLGATE_NODE" = 'feed n3' ]; then
  touch "$0.waits"
  while [ -e "$0" ] && [ ! -e "$0.altered" ]; do sleep 0.1; done
fi`;

const isBlocked = (state: RunState): boolean => phaseOf(state) === 'blocked';

const done = ({ steps }: RunState, kind: string): string[] =>
  steps
    .filter((s) => s.id.startsWith(`${kind}/`) && s.result === 'done')
    .map((s) => s.id.slice(kind.length + 1));

function expectProven(state: RunState, all: string[]): void {
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  expect(done(state, 'restart').sort()).toEqual(all);
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
  expect(state.writes?.acknowledged).toBeGreaterThan(50);
  expect(state.writes?.linearizability?.operations).toBeGreaterThan(50);
}

/** Grows the sample service from n1 to all the nodes, and then changes their storage. */
export async function growAndChangeStorage(all: string[]) {
  const { fired } = await runShelfScenario({
    inventory: true,
    sample: { nodes: 1, spares: all.length - 1 },
    growth: { add: all.slice(1) },
    storageChange: { onFailure: 'wait' },
    faults,
    before: async (sample) => {
      await sample.admin('n1', 'put', 'color', 'green');
      return adapterWith(sample, waitForCorruption);
    },
    during: async (context) => {
      const { sample, until } = context;
      await until('it has grown', isOver);
      expectProven(await context.handle.result(), all);
      expect(await sample.admin('n1', 'status')).toContain(`voters=${all.join(',')}\n`);

      await context.startAgain();
      await until(
        'n3 has a new copy',
        (s) => isBlocked(s) || existsSync(join(sample.directory, 'adapter.waits')),
      );
      const process = await sample.node('n3', 'status');
      await alterJournal(sample, 'n3', 'green', 'brown');
      writeFileSync(join(sample.directory, 'adapter.altered'), '');
      const blocked = await until('the difference is found', isBlocked);
      expect(currentFailure(blocked)).toMatchObject({ code: 'COPIES_DIFFER', step: 'change/n3' });
      expect(await sample.storages('n3')).toEqual(['bolt']);
      expect(await sample.node('n3', 'status')).toBe(process);

      await context.handle.retry({ by: 'the test' });
      const changed = await until('all have changed', (s) => awaitedApproval(s)?.step === 'accept');
      expect(done(changed, 'change').sort()).toEqual(all);
      for (const id of all) expect(await sample.storages(id)).toEqual(['bolt', 'journal']);
      await context.handle.approve({ step: 'accept', by: 'the test', planHash: changed.plan?.hash });
    },
    after: async ({ sample }, { state }) => {
      expectProven(state, all);
      for (const id of all) {
        expect(await sample.storages(id)).toEqual(['journal']);
        expect(await sample.admin(id, 'get', '--stale', 'color')).toBe('green\n');
      }
    },
  });
  expect(fired).toHaveLength(faults.length);
}
