import { describe, expect, it } from 'vitest';
import { standByCutover } from '../../../activities/kinds/major-upgrade/cutover-backup.js';
import { fenceAndOpen } from '../../../activities/kinds/major-upgrade/cutover.js';
import { effectInProgress } from '../../../activities/effect.js';
import type { AttemptStatus } from '../../../activities/switchover/backup-worker.js';
import type { EffectContext, PassedValidation } from '../../../core/index.js';
import { migrationFacet } from '../../fakes/model-migration-facet.js';
import { migrationDependencies, MigrationModel } from '../../fakes/model-migration.js';

const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
const silent = { heardAt: 0, token: 42, workers: { silent: '1@a', by: '2@b' } };
const validation = { id: 'before-cutover-1' } as PassedValidation;

/** Starts a cutover of a model with a connection pooler, whose worker stops forever after `lastEffect`. */
async function interruptedAfter(lastEffect: string) {
  const model = new MigrationModel();
  // The target has no tables, so the simulated clients must not write.
  model.copies.write = () => undefined;
  model.clients = { at: 'a1', wait: false };
  const deps = migrationDependencies(model, 'source');
  const pair = {
    source: model.clusters.source.cluster('old'),
    destination: model.clusters.destination.cluster('new'),
  };
  const input = { runId: 'r', pair, direction: 'forward' } as const;
  const limits = { maxWritePauseMs: 1000, timeoutMs: 1000 };
  const attempt = () => fenceAndOpen(deps, migrationFacet(model), { ...input, ...limits, validation }, ctx);
  await new Promise<void>((stopped, reject) => {
    model.afterEffect = (effect) =>
      effect === lastEffect ? new Promise(() => stopped()) : Promise.resolve();
    attempt().then(() => reject(new Error(`the cutover did not reach "${lastEffect}"`)), reject);
  });
  const tokens = new Set<number | undefined>();
  model.afterEffect = () => Promise.resolve(void tokens.add(effectInProgress()?.token));
  model.effects.length = 0;
  const standBy = (status: AttemptStatus) => standByCutover(deps, input, () => Promise.resolve(status), ctx);
  return { model, tokens, attempt, standBy };
}

describe.concurrent('R-SAGA-1: a backup worker for a cutover', () => {
  const repeated = ['hold at a1', 'fence source', 'open destination', 'release to b1'];

  it.each([
    ['hold at a1', 'a1', ['release to a1'], repeated],
    ['fence source', 'a1', ['unfence source', 'release to a1'], repeated],
    ['open destination', 'b1', ['release to b1'], []],
  ])('after "%s", resumes writes on %s, and the retry finishes', async (last, node, byBackup, byRetry) => {
    const { model, tokens, attempt, standBy } = await interruptedAfter(last);
    expect(await standBy(silent)).toEqual({ node, clients: {}, silent: '1@a', by: '2@b' });
    expect([model.effects.splice(0), [...tokens]]).toEqual([byBackup, [42]]);
    expect(await attempt()).toMatchObject({ side: 'source' });
    expect([model.effects, model.clients]).toEqual([byRetry, { at: 'b1', wait: false }]);
  });

  it('changes nothing once the attempt is over', async () => {
    const { model, standBy } = await interruptedAfter('fence source');
    expect([await standBy('over'), model.effects]).toEqual([undefined, []]);
  });

  it('reports a fence that it cannot lift, and leaves the clients paused', async () => {
    const { model, standBy } = await interruptedAfter('fence source');
    model.fail('unfence', 'SYSTEM_UNREACHABLE');
    expect(await standBy(silent)).toMatchObject({ failure: 'unfence forward fails' });
    expect(model.clients?.wait).toBe(true);
  });

  it('is not needed for a retry to resume the clients on a target that accepts writes', async () => {
    const { model, attempt } = await interruptedAfter('open destination');
    expect(await attempt()).toBe(model.openedBy.destination);
    expect(model.effects).toEqual(['release to b1']);
  });
});
