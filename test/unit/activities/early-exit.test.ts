import { expect, it } from 'vitest';
import { verifyStartup } from '../../../activities/verify-startup.js';
import {
  type DataSystem,
  type EffectContext,
  type NodeHost,
  type HostStatus,
  known,
  unknown,
} from '../../../core/index.js';
import { ClusterSpec } from '../../../core/spec.js';

const cluster = ClusterSpec.parse({
  name: 'c',
  system: 's',
  nodes: [{ id: 'n-1', address: 'localhost:1', host: { kind: 'local' } }],
});
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r',
};
const running = (pid: number): HostStatus => ({ kind: 'running', pid, startedAt: '2026-01-01T00:00:00Z' });

/** Simulates a start with one host status per poll. The node becomes reachable at the last poll. */
function started(...statuses: HostStatus[]): Promise<void> {
  let asked = 0;
  const host = () =>
    ({ lifecycle: { status: () => Promise.resolve(statuses[asked++]) } }) as unknown as NodeHost;
  const system = {
    launch: () => ({}),
    observe: () => {
      const reachable = asked < statuses.length ? unknown('connection refused') : known(true);
      return Promise.resolve({ groups: [{ nodes: [{ id: 'n-1', reachable }] }] });
    },
  } as unknown as DataSystem;
  return verifyStartup({ host, system: () => system }, cluster, 'n-1', ctx);
}

it('R-ROLL-5: fails the start if the process exits before responding, even if it is restarted', async () => {
  await started(running(1), running(1));
  const failed = { code: 'HOST_START_FAILED' };
  await expect(started(running(1), { kind: 'stopped', ours: false })).rejects.toMatchObject(failed);
  await expect(started(running(1), running(2))).rejects.toMatchObject(failed);
});
