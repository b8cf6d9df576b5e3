import { describe, expect, it } from 'vitest';
import { explainApproval } from '../../../../core/kinds/major-upgrade/undo.js';
import { describeUndo } from '../../../../core/run/undo.js';
import { awaitingApproval } from '../../../support/status.js';
import { at } from '../../report/fixture.js';
import { copyingRun, waitingRun } from '../../report/migration-fixture.js';

describe('R-SAGA-6: approval and rollback descriptions', () => {
  it('states the new active cluster and the maximum write pause for the first cutover', () => {
    expect(explainApproval(waitingRun('cutover'))).toMatch(
      /fences orders .* writes on orders-18.* 1s.* loses no acknowledged writes[.].* 1h /,
    );
  });

  it('states the previous write pause for a repeated cutover', () => {
    const text = explainApproval(waitingRun('cutover/2'));
    expect(text).toMatch(/fences orders /);
    expect(text).toContain('39 ms');
  });

  it('qualifies the no-loss guarantee if reverse replication is asynchronous', () => {
    const run = waitingRun('cutover');
    const { migration } = run.spec;
    const observe = { ...migration.observe, synchronousReverse: false };
    const text = explainApproval({ ...run, spec: { ...run.spec, migration: { ...migration, observe } } });
    expect(text).toContain('as long as orders-18 is available');
    expect(text).not.toContain('loses no acknowledged writes.');
  });

  it('warns that finalizing rules out a rollback', () => {
    expect(explainApproval(waitingRun('accept'))).toContain('no longer roll back');
  });

  it('describes nothing for other steps or if no approval is pending', () => {
    const run = waitingRun('cutover');
    const start = { step: 'prepare', title: 'Prepare', since: at(1), expiresAt: at(2) };
    expect(explainApproval({ ...run, status: awaitingApproval(start) })).toBeUndefined();
    expect(explainApproval(copyingRun())).toBeUndefined();
  });

  it('describes a rollback as deleting the copy before cutover, and as a failback after it', () => {
    expect(describeUndo(waitingRun('cutover'))).toMatch(/^Rollback: deletes the copy/);
    expect(describeUndo(waitingRun('accept'))).toContain('back to the source');
    expect(describeUndo(waitingRun('accept'))).toContain('52 ms');
  });
});
