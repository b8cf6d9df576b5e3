import {
  currentFailure,
  isPauseRequested,
  outcomeOf,
  phaseOf,
  awaitedApproval,
} from '../../../core/run/status.js';
import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createRollgateClient, type RunHandle } from '../../../client/index.js';
import type { ControlAction, RunState } from '../../../core/index.js';
import { findTemporal } from '../../../worker/embedded/temporal-binary.js';
import { execute, spawnCli } from '../../support/client/cli-process.js';
import { createClientFixture, type ClientFixture, temporalAddress } from '../../support/client/temporal.js';

let stage: ClientFixture;
beforeEach(async () => {
  stage = await createClientFixture();
  await stage.startWorker();
});
afterEach(() => stage.close());

async function until(run: RunHandle, what: string, holds: (s: RunState) => boolean): Promise<RunState> {
  for (let tries = 0; ; tries += 1) {
    const state = await run.status();
    if (holds(state)) return state;
    if (tries > 4000) throw new Error(`never ${what}: ${phaseOf(state)} ${state.step ?? ''}`);
    await delay(50);
  }
}

type SendControl = (
  cluster: string,
  action: ControlAction,
  state: RunState,
) => Promise<{ code: number | null }>;

/** Sends a control with the rollgate CLI. */
const byCli: SendControl = (cluster, action, state) =>
  spawnCli(
    [
      action,
      cluster,
      ...(action === 'approve'
        ? ['--plan-hash', state.plan?.hash ?? '', '--step', awaitedApproval(state)?.step ?? '']
        : []),
      '--by',
      'ann',
    ],
    { ROLLGATE_TASK_QUEUE: stage.taskQueue },
  ).ended;

/** Sends a control with the Temporal CLI alone, as a signal without input. */
const bySignal: SendControl = async (cluster, action) => {
  const temporal = await findTemporal(() => undefined);
  const target = ['--address', temporalAddress(), '--namespace', 'default'];
  const names = ['--workflow-id', `rollgate/${cluster}`, '--name', action];
  return execute(temporal, ['workflow', 'signal', ...target, ...names], {}).ended;
};

describe.each([
  ['the rollgate CLI', byCli],
  ['temporal workflow signal', bySignal],
] as const)('R-SAGA-3: controlling a run with %s', (_name, steer) => {
  it('supports pause, resume, approve, reject, retry and abort', async () => {
    const { name } = stage.cluster;
    const client = createRollgateClient({ connection: stage.connection, taskQueue: stage.taskQueue });
    const upgrade = stage.upgrade({ approvals: { before: ['start', 'switchover'] } });
    const run = await client.start({ cluster: stage.cluster, upgrade });
    const send = async (action: ControlAction): Promise<void> => {
      expect(await steer(name, action, await run.status())).toMatchObject({ code: 0 });
    };
    await until(run, 'waits before it starts', (s) => awaitedApproval(s)?.step === 'prepare');
    await send('pause');
    await until(run, 'is to pause', isPauseRequested);
    await send('approve');
    await until(run, 'is paused', (s) => s.status.kind === 'paused');
    expect(stage.model.effects.filter((e) => e.startsWith('drain'))).toEqual([]);
    await send('resume');
    await until(run, 'waits before the switchover', (s) => awaitedApproval(s)?.step === 'switchover/default');
    await send('reject');
    const rejected = await until(run, 'is blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(rejected)?.code).toBe('APPROVAL_REJECTED');
    await send('retry');
    await until(run, 'waits again', (s) => awaitedApproval(s)?.step === 'switchover/default');
    await send('abort');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(state.borrowed).toEqual([]);
    expect(state.decisions.filter((d) => d.accepted).map((d) => d.action)).toEqual([
      'pause',
      'approve',
      'resume',
      'reject',
      'retry',
      'abort',
    ]);
    expect(stage.model.effects).not.toContain('fence a');
  });

  it('supports rollback', async () => {
    const client = createRollgateClient({ connection: stage.connection, taskQueue: stage.taskQueue });
    const upgrade = stage.upgrade({ approvals: { before: ['switchover'] } });
    const run = await client.start({ cluster: stage.cluster, upgrade });
    const waiting = await until(run, 'waits', (s) => awaitedApproval(s) !== undefined);
    expect(await steer(stage.cluster.name, 'rollback', waiting)).toMatchObject({ code: 0 });
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(stage.model.nodes.map((n) => n.version)).toEqual(['1.0', '1.0', '1.0']);
  });
});
