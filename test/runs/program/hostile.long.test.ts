import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { isOver, outcomeOf } from '../../../core/index.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import { runLog } from '../../machines/upgrade.js';

/** These scripts replace the adapter's normal behavior. `$real` is the working adapter. */
const faults = {
  silent: 'exec sleep 60',
  endless: 'exec yes',
  noisy: 'echo "this is no JSON"; exec $real "$verb"',
  dies: 'kill -9 $$',
  'reports a wrong cluster ID for one node': `$real "$verb" | if [ "$ROLLGATE_NODE" = n2 ]; then sed 's/"cluster": "[^"]*"/"cluster": "another"/'; else cat; fi`,
  'calls every node the primary': `$real "$verb" | sed 's/"role": "[a-z]*"/"role": "primary"/'`,
};

it('R-OWN-1: an adapter that misreports, hangs or crashes blocks the run without causing damage', async () => {
  let faultFile = '';
  const held: { from: string; to: string }[] = [];
  const { state } = await runShelfScenario({
    upgrade: { onFailure: 'wait' },
    before: ({ cluster, directory }) => {
      const adapter = join(directory, 'adapter');
      faultFile = join(directory, 'mood');
      writeFileSync(faultFile, '');
      const [good = '', program = ''] = cluster.settings['adapter'] as string[];
      writeFileSync(
        adapter,
        `#!/bin/bash\nreal="${good} ${program}" verb=$1\n. ${faultFile}\nexec $real "$verb"\n`,
      );
      chmodSync(adapter, 0o755);
      return { ...cluster, settings: { ...cluster.settings, adapter: [adapter] } };
    },
    during: async ({ until, handle }) => {
      await until('the first node is being replaced', (s) => s.nodes.some((n) => n.status !== 'pending'));
      for (const script of Object.values(faults)) {
        writeFileSync(faultFile, `${script}\nexit\n`);
        // The run may still act on an observation made just before the fault.
        await delay(1200);
        const from = new Date().toISOString();
        await delay(1300);
        held.push({ from, to: new Date().toISOString() });
        writeFileSync(faultFile, '');
        await delay(700);
      }
      // A failure outside a gate blocks the run until an operator retries.
      const blockedOrOver = () =>
        until('the run asks, or is over', (s) => s.status.kind === 'blocked' || isOver(s));
      while ((await blockedOrOver()).status.kind === 'blocked') {
        await handle.retry({ by: 'the test', reason: 'the adapter is itself again' });
        await delay(500);
      }
    },
    after: async ({ sample, cluster }, { state: ended }) => {
      expect(outcomeOf(ended), runLog(ended)).toBe('completed');
      const begun = ended.timeline.filter((e) =>
        ['draining', 'upgrading', 'complete'].includes(e.status ?? ''),
      );
      expect(begun.length).toBeGreaterThan(6);
      expect(begun.filter((e) => held.some(({ from, to }) => from < e.at && e.at < to))).toEqual([]);
      for (const { id } of cluster.nodes) {
        expect(await sample.admin(id, 'status')).toContain('version=2.0.0\n');
        // Each node must have been restarted exactly once.
        const log = readFileSync(join(sample.directory, id, 'log'), 'utf8');
        expect(log.match(/serves clients/g)).toHaveLength(2);
      }
    },
  });
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
});
