import { expect, it } from 'vitest';
import { changeLevel } from '../../../activities/kinds/version-switch/change-level.js';
import {
  type ClusterView,
  type DataSystem,
  type EffectContext,
  known,
  RollgateError,
} from '../../../core/index.js';
import { ClusterSpec } from '../../../core/spec.js';
import { sampleView } from '../core/sample.js';

const cluster = ClusterSpec.parse({
  name: 'c',
  system: 's',
  nodes: [{ id: 'pg-1', address: 'localhost:1', host: { kind: 'local' } }],
});
const seen = sampleView();
const view: ClusterView = {
  ...seen,
  groups: seen.groups.map((g) => ({
    ...g,
    featureLevel: { active: known('1'), downgrade: known(undefined) },
    nodes: g.nodes.map((n) => ({ ...n, featureLevel: known('1'), understands: known(['1', '2']) })),
  })),
};

it('R-SWITCH-2: treats a rejected level change as final only on the first attempt', async () => {
  const system = { name: 's', observe: () => Promise.resolve(view) } as unknown as DataSystem;
  const raise = () => Promise.reject(new RollgateError('SYSTEM_REFUSED', 'another change goes on', 'Wait.'));
  const ask = (spentMs: number) => {
    const ctx: EffectContext = {
      signal: new AbortController().signal,
      heartbeat: () => undefined,
      runId: 'r',
      spentMs,
    };
    return changeLevel(system, { kind: 'by-command', raise }, { cluster, runId: 'r', to: '2' }, ctx);
  };
  await expect(ask(0)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED', retryable: false });
  await expect(ask(700)).rejects.toMatchObject({
    code: 'SYSTEM_UNREACHABLE',
    retryable: true,
    message: expect.stringMatching(/^another change goes on.*earlier request/) as string,
  });
});
