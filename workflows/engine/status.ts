import { defineSearchAttributeKey, SearchAttributeType } from '@temporalio/common';
import { upsertSearchAttributes, workflowInfo } from '@temporalio/workflow';
import { searchAttributes, withoutSearchAttributes } from '../../core/run/control.js';
import type { RunState } from '../../core/run/state.js';
import type { RunFailure, RunStatus, Work } from '../../core/run/status.js';
import { failedWith, isToPause, phaseOf } from '../../core/run/status.js';
import { publish } from './publish.js';

const phaseKey = defineSearchAttributeKey(searchAttributes.phase, SearchAttributeType.KEYWORD);

/** Change where the run stands; search and the Temporal UI follow. */
export function changeStatus(state: RunState, status: RunStatus): void {
  const before = phaseOf(state);
  state.status = status;
  const phase = phaseOf(state);
  if (phase === before) return;
  if (workflowInfo().memo?.[withoutSearchAttributes] === undefined)
    upsertSearchAttributes([{ key: phaseKey, value: phase }]);
  publish(state);
}

/** The status of a run that goes on, with what is known of it now. */
export const openOf = (state: RunState): Extract<RunStatus, { kind: 'running' }> => ({
  kind: 'running',
  work: state.status.kind === 'ended' ? 'finishing' : state.status.work,
  pauseRequested: isToPause(state),
  failure: failedWith(state),
});

/** The run goes on, with this work. */
export const setWork = (state: RunState, work: Work): void => changeStatus(state, { ...openOf(state), work });

/** The failure of a step; `undefined`: what had failed is done, or of no concern any more. */
export const setFailure = (state: RunState, failure: RunFailure | undefined): void =>
  changeStatus(state, { ...openOf(state), failure });
