import { expect, it } from 'vitest';
import { runPreflight, requirePreflight, withoutRedundant } from '../../../activities/preflight.js';
import type { PreflightChecks } from '../../../core/run/changes.js';
import { type ClusterSpec, type ClusterView, type EffectContext, notTried } from '../../../core/index.js';

interface Added {
  rebootNode(input: { readonly node: string }): Promise<void>;
}

it('R-PLAN-4: requires a preflight check or an exemption for each activity at compile time', () => {
  // @ts-expect-error: it has neither
  const without: PreflightChecks<Added> = {};
  // @ts-expect-error: no way to try anything
  const empty: PreflightChecks<Added> = { rebootNode: [] };
  const rehearsed: PreflightChecks<Added> = { rebootNode: ['host'] };
  const needless: PreflightChecks<Added> = { rebootNode: { none: 'it is a test' } };
  expect([without, empty, rehearsed, needless]).toHaveLength(4);
});

it('R-PLAN-4: runs the backup preflight check only if the run takes a backup', async () => {
  const missing = { code: 'ARTIFACT_ABSENT', message: 'no program', remedy: 'Install it.' };
  const deps = {
    system: () => ({ backup: { rehearse: () => Promise.resolve([missing]) } }),
    router: () => ({}),
  } as unknown as Parameters<typeof runPreflight>[0];
  const cluster = { nodes: [] } as unknown as ClusterSpec;
  const view = { groups: [] } as unknown as ClusterView;
  const ctx = { signal: new AbortController().signal } as EffectContext;
  const found = (versions?: string[]) => runPreflight(deps, cluster, view, [], ctx, versions);
  expect(await found([])).toEqual({ switchoverBlockers: [], blockers: [missing] });
  expect(await found()).toEqual({ switchoverBlockers: [], blockers: [] });
});

it('R-ROLL-7: waits out package upgrades and restarts, but fails on any other blocker seen twice', async () => {
  const busy = { code: 'UPGRADE_UNDER_WAY', message: 'apt-get installs', remedy: 'Wait.' };
  const ill = { code: 'HOST_RIGHTS', message: 'may not', remedy: 'Give them.' };
  const down = { code: 'ROUTER_NO_LOGIN', message: 'refused', remedy: 'Let it in.' };
  const seen = [[busy], [busy, down, ill], [down], [], [busy, ill], [busy, ill]];
  const node = { id: 'n-1' };
  const deps = {
    system: () => ({ launch: () => ({}) }),
    host: () => ({ has: () => false, lifecycle: { preflight: () => Promise.resolve(seen.shift()) } }),
  } as unknown as Parameters<typeof requirePreflight>[0];
  const cluster = { nodes: [node] } as unknown as ClusterSpec;
  const beats: unknown[] = [];
  const ctx = { signal: new AbortController().signal, heartbeat: (it: unknown) => beats.push(it) };
  const step = () =>
    requirePreflight(
      deps,
      cluster,
      ['stopNode'],
      { nodes: ['n-1'], versions: [] },
      ctx as unknown as EffectContext,
    );
  await step();
  expect(beats).toEqual(
    ['apt-get installs', 'apt-get installs; refused; may not', 'refused'].map((waitingFor) => ({
      waitingFor,
    })),
  );
  await expect(step()).rejects.toMatchObject({ code: 'REHEARSAL_FAILED' });
});

it('R-PLAN-4: reports a skipped check once for a busy node, and not for an unreachable one', () => {
  const reachable = (value: boolean) => ({ kind: 'known', value });
  const nodes = [
    { id: 'n-1', reachable: reachable(true) },
    { id: 'n-2', reachable: reachable(false) },
  ];
  const view = { groups: [{ nodes }] } as unknown as ClusterView;
  const [busy, gone] = [notTried('n-1', 'late'), notTried('n-2', 'refused')];
  expect(withoutRedundant(view, [busy, gone, busy])).toEqual([busy]);
});

it("a host's new risk blocks a step unless it is acknowledged or the run is rolling back", async () => {
  const risk = { code: 'EPHEMERAL_DATA', message: '', remedy: '', acceptAs: 'ephemeral-data' };
  const deps = {
    system: () => ({ launch: () => ({}) }),
    host: () => ({ has: () => false, lifecycle: { preflight: () => Promise.resolve([risk]) } }),
  } as unknown as Parameters<typeof requirePreflight>[0];
  const cluster = { nodes: [{ id: 'a' }] } as unknown as ClusterSpec;
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
  const step = (accept?: string[]) =>
    requirePreflight(deps, cluster, ['stopNode'], { nodes: ['a'], versions: [], accept }, ctx);
  await expect(step(['other'])).rejects.toMatchObject({ code: 'REHEARSAL_FAILED' });
  await step(['ephemeral-data']);
  await step();
});
