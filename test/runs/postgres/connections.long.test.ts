import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { outcomeOf } from '../../../core/index.js';
import { runScenario } from '../../../lab/scenario/run.js';

/** Returns the largest number of rollgate's sessions that a server log shows at one time. */
function peakSessions(log: string): number {
  const open = new Set<string | undefined>();
  let peak = 0;
  for (const line of log.split('\n')) {
    const pid = /\[(\d+)\]/.exec(line)?.[1];
    if (/connection authorized: .*application_name=rollgate/.test(line)) open.add(pid);
    else if (line.includes('disconnection:')) open.delete(pid);
    peak = Math.max(peak, open.size);
  }
  return peak;
}

it('R-PLAN-2: two workers leave applications a slot among the 16 free connections, 3 of which are reserved', async () => {
  await runScenario({
    sample: { settings: { log_connections: 'on', log_disconnections: 'on' } },
    workers: 2,
    upgrade: { probe: {} },
    after({ cluster }, { state }) {
      expect(outcomeOf(state)).toBe('completed');
      const peaks = cluster.nodes.map((node) => peakSessions(readFileSync(layoutOf(node).log, 'utf8')));
      expect(Math.min(...peaks)).toBeGreaterThan(0);
      expect(Math.max(...peaks)).toBeLessThan(16 - 3);
      return Promise.resolve();
    },
  });
});
