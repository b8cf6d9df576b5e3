import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sleep } from '../../../activities/effect.js';
import {
  awaitedApproval,
  currentFailure,
  type EffectContext,
  type Obstacle,
  outcomeOf,
  RollgateError,
} from '../../../core/index.js';
import { inPlaceUpgrade } from '../../../core/kinds/in-place-upgrade/kind.js';
import type { InPlaceRunState } from '../../../core/kinds/in-place-upgrade/types.js';
import type { BackupToolFacet, StoredBackup } from '../../../core/ports/backup-tool.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { renderText } from '../../../activities/report/text.js';
import { InPlaceModel } from '../../fakes/model-in-place.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { createHarness, type Harness, type TestRun } from './harness.js';
import { approve, expectAccepted, expectDiscarded, observing } from './migration-run.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

class ModelTool implements BackupToolFacet {
  readonly calls: string[] = [];
  stored: StoredBackup | undefined;
  isBroken = false;
  obstacles: Obstacle[] = [];
  canLogIn: (ctx: EffectContext) => boolean | Promise<boolean> = () => true;
  isConfigured = () => true;
  inspect = () => Promise.resolve({ obstacles: this.obstacles, notes: ['the last backup is recent'] });
  inspectHandover = () => Promise.resolve({ obstacles: [], notes: [] });
  handOver = () => this.call('hand over');
  verify = () => this.call('verify').then(() => []);
  ensureBackup: BackupToolFacet['ensureBackup'] = async (_, __, ctx) => {
    if (await this.canLogIn(ctx)) this.stored ??= { finishedAt: new Date().toISOString() };
    return this.stored;
  };
  private call(name: string): Promise<void> {
    this.calls.push(name);
    return this.isBroken
      ? Promise.reject(new RollgateError('BACKUP_FAILED', 'the repository is down', 'Start it.'))
      : Promise.resolve();
  }
}

function withTool<M extends InPlaceModel | MigrationModel>(model: M, fields: Partial<ModelTool> = {}) {
  const tool = Object.assign(new ModelTool(), fields);
  (model instanceof MigrationModel ? model.clusters.source : model).backupTool = tool;
  return { model, tool };
}

async function blockedAt(run: TestRun, step: string): Promise<void> {
  const state = await run.until(step, (s) => s.status.kind === 'blocked' && s.status.failure.step === step);
  expect(currentFailure(state)?.code).toBe('BACKUP_FAILED');
}

describe.concurrent('backups in an in-place upgrade', () => {
  it('keeps the old data until a backup exists, and reports the uncovered interval', async () => {
    const { model, tool } = withTool(new InPlaceModel());
    const run = await harness.upgradeInPlace(model, { approveFinalize: true });
    const waiting = await run.until('accept', (s) => awaitedApproval(s)?.step === 'accept');
    expect(waiting.plan?.notes).toContain('the last backup is recent');
    expect(inPlaceUpgrade.approval(waiting as InPlaceRunState)).toContain(tool.stored?.finishedAt);
    Object.assign(tool, { stored: undefined, isBroken: true });
    await approve(run, 'accept');
    await blockedAt(run, 'accept');
    expect(model.effects).not.toContain('finalize');
    tool.isBroken = false;
    await run.update('retry');
    const state = await run.result();
    const summary = summarize(state);
    const { from = 'unknown', until = 'unknown' } = summary.backupCoverage?.uncovered ?? {};
    expect([outcomeOf(state), until, from < until]).toEqual(['completed', tool.stored?.finishedAt, true]);
    for (const report of [renderText(summary), renderHtml(summary, state)]) expect(report).toContain(until);
  });

  it('restores redundancy without the repository, and needs a second skip to delete the old data', async () => {
    const { model } = withTool(new InPlaceModel(), { isBroken: true });
    const run = await harness.upgradeInPlace(model);
    for (const step of ['backup', 'accept']) {
      await blockedAt(run, step);
      expect(model.effects.slice(-2)).toEqual(['redundancy', 'refresh']);
      await run.update('skip');
    }
    const { backupCoverage: backups, followUps } = summarize(await run.result());
    expect(backups).toEqual({ uncovered: { from: expect.any(String) as unknown } });
    expect(JSON.stringify(followUps)).toContain('skipped the backup');
  });

  it('hands nothing over before a rollback, which a broken repository does not block', async () => {
    const { model, tool } = withTool(new InPlaceModel(), { isBroken: true });
    model.duringOutage = () => Promise.reject(new RollgateError('SYSTEM_REFUSED', 'failed', 'Retry.'));
    const state = await (await harness.upgradeInPlace(model)).result();
    expect([outcomeOf(state), tool.calls, summarize(state).backupCoverage]).toEqual([
      'rolled-back',
      ['verify'],
      undefined,
    ]);
    expect(state.unverified?.join()).toContain('the repository is down');
  });
});

describe.concurrent('backups in a blue/green upgrade', () => {
  it('refuses a stale backup unless the risk is acknowledged', async () => {
    const obstacles: Obstacle[] = [
      { code: 'BACKUP_STALE', message: 'old', remedy: 'Take one.', acceptAs: 'stale-backup' },
    ];
    const { model } = withTool(new MigrationModel(), { obstacles });
    expect((await (await harness.migrate(model)).result()).plan?.refusals).toMatchObject([
      { code: 'BACKUP_STALE' },
    ]);
    const state = await (await harness.migrate(model, { accept: ['stale-backup'] })).result();
    expectAccepted(model, state);
    expect(Object.keys(summarize(state).backupCoverage ?? {})).toEqual(['first']);
  });

  it('blocks the cutover and finalization instead of rolling back', async () => {
    const { model, tool } = withTool(new MigrationModel(), { isBroken: true });
    const run = await harness.migrate(model, { onFailure: 'rollback' });
    await blockedAt(run, 'validate/cutover');
    await run.update('skip');
    await blockedAt(run, 'accept');
    tool.isBroken = false;
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('takes the backup after the cutover if the fence locks the tool out', async () => {
    const { model, tool } = withTool(new MigrationModel());
    tool.canLogIn = () => model.copies.destination.open;
    const run = await observing(harness, model);
    expect(summarize(await approve(run, 'accept')).backupCoverage?.uncovered?.until).toBeDefined();
    expectAccepted(model, await run.result());
  });

  it('cancels a running backup for a rollback, and verifies the source', async () => {
    const { model, tool } = withTool(new MigrationModel(), {
      canLogIn: ({ signal }) => sleep(600_000, signal).then(() => true),
    });
    const run = await harness.migrate(model);
    await run.until('the backup runs', (s) => s.backupRequest !== undefined);
    await run.update('rollback');
    expectDiscarded(model, await run.result());
    expect(tool.calls.at(-1)).toBe('verify');
  });
});
