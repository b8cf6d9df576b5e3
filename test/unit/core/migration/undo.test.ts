import { describe, expect, it } from 'vitest';
import { meaningOfApproval } from '../../../../core/kinds/major-upgrade/undo.js';
import { describeUndo } from '../../../../core/run/undo.js';
import { asking } from '../../../support/status.js';
import { at } from '../../report/fixture.js';
import { copyingRun, waitingRun } from '../../report/migration-fixture.js';

describe('R-SAGA-6: what an approval means, and what it costs to go back', () => {
  it('of the first cutover: who takes the writes, and a pause of at most so long either way', () => {
    expect(meaningOfApproval(waitingRun('cutover'))).toMatch(
      /fences orders .* writes on orders-18.* 1s.* loses no acknowledged writes[.].* 1h /,
    );
  });

  it('of another one after a cut-back: how long it was the last time', () => {
    const text = meaningOfApproval(waitingRun('cutover/2'));
    expect(text).toMatch(/fences orders /);
    expect(text).toContain('39 ms');
  });

  it('does not promise what asynchronous reverse replication cannot hold', () => {
    const run = waitingRun('cutover');
    const { migration } = run.spec;
    const observe = { ...migration.observe, synchronousReverse: false };
    const text = meaningOfApproval({ ...run, spec: { ...run.spec, migration: { ...migration, observe } } });
    expect(text).toContain('as long as orders-18 is available');
    expect(text).not.toContain('loses no acknowledged writes.');
  });

  it('of the acceptance: that there is no rollback', () => {
    expect(meaningOfApproval(waitingRun('accept'))).toContain('no longer roll back');
  });

  it('says nothing of other steps, of other runs, and when nobody is asked', () => {
    const run = waitingRun('cutover');
    const start = { step: 'prepare', title: 'Prepare', since: at(1), expiresAt: at(2) };
    expect(meaningOfApproval({ ...run, status: asking(start) })).toBeUndefined();
    expect(meaningOfApproval(copyingRun())).toBeUndefined();
  });

  it('what a rollback would do now: nothing is lost before the cutover, a cut-back after it', () => {
    expect(describeUndo(waitingRun('cutover'))).toMatch(/^Rollback: deletes the copy/);
    expect(describeUndo(waitingRun('accept'))).toContain('back to the source');
    expect(describeUndo(waitingRun('accept'))).toContain('52 ms');
  });
});
