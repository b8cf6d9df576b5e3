import { WorkflowUpdateFailedError } from '@temporalio/client';
import { ApplicationFailure } from '@temporalio/common';
import { expect } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { migrationIn, type MigrationRunState } from '../../../core/kinds/major-upgrade/types.js';
import type { RunState } from '../../../core/index.js';
import type { MigrationModel } from '../../fakes/model-migration.js';
import type { Harness, TestRun } from './harness.js';

/* Shared steps and assertions for the tests of the migration workflow. */

export async function approve(run: TestRun, step: string): Promise<RunState> {
  const state = await run.until(`${step} waits for approval`, (s) => awaitedApproval(s)?.step === step);
  await run.update('approve', { step, planHash: state.plan?.hash, by: 'ann' });
  return state;
}

export const blocked = (run: TestRun): Promise<RunState> =>
  run.until('blocked', (s) => s.status.kind === 'blocked');

export const refusalOf = async (request: Promise<unknown>): Promise<string> => {
  const error: unknown = await request.then(
    () => undefined,
    (e: unknown) => e,
  );
  if (!(error instanceof WorkflowUpdateFailedError) || !(error.cause instanceof ApplicationFailure))
    throw new Error('it was not refused');
  return error.cause.message;
};

export const phasesOf = (state: RunState): string[] => migrationIn(state)?.phases.map((p) => p.phase) ?? [];

/** Narrows a run state to that of a migration, or throws. */
export function asMigration(state: RunState): MigrationRunState {
  if (state.kind !== 'StorageMigration') throw new Error(`a ${state.kind}`);
  return state;
}

/** Asserts that the target has every write, the source is closed, and no migration objects remain. */
export function expectAccepted(model: MigrationModel, state: RunState): void {
  expect(currentFailure(state)).toBeUndefined();
  expect(outcomeOf(state)).toBe('completed');
  expect(migrationIn(state)).toMatchObject({ phase: 'accepted', authority: 'destination' });
  expect([state.borrowed, state.leftUndone, state.compensations]).toEqual([[], [], []]);
  const { copies, clusters } = model;
  expect(copies.violations).toEqual([]);
  expect(copies.lost('destination')).toEqual([]);
  expect([...copies.residue('source'), ...copies.residue('destination')]).toEqual([]);
  expect([copies.source.open, copies.destination.open, model.synchronous]).toEqual([false, true, false]);
  expect([clusters.source.scratch, clusters.destination.scratch]).toEqual([false, false]);
  expect(copies.destination.sequence).toBeGreaterThanOrEqual(copies.source.sequence);
}

/**
 * Asserts that the source is restored with every write and the target is empty. See R-MIG-5 in test/RULES.md.
 */
export function expectDiscarded(model: MigrationModel, state: RunState): void {
  expect([state.borrowed, state.leftUndone, state.compensations]).toEqual([[], [], []]);
  expect(model.copies.violations).toEqual([]);
  expect(model.copies.lost('source')).toEqual([]);
  expect(model.copies.residue('source')).toEqual([]);
  expect(model.untouched).toBe(true);
}

export const forward = [
  'preflight',
  'exporting',
  'bootstrapping',
  'validating-export',
  'dual-writing',
  'validating-cutover',
  'awaiting-approval',
  'cutting-over',
  'observing',
];

export const withApprovals = {
  cutover: { approval: true },
  observe: { for: '0ms', acceptance: true },
};

/** Runs a migration until it has cut over and finalization awaits approval. */
export async function observing(
  harness: Harness,
  model: MigrationModel,
  migration: Record<string, unknown> = {},
): Promise<TestRun> {
  const run = await harness.migrate(model, { observe: { for: '0ms', acceptance: true }, ...migration });
  await run.until('acceptance waits', (s) => awaitedApproval(s)?.step === 'accept');
  return run;
}
