import { expect, it } from 'vitest';
import type { RunState, RunStatus } from '../../../core/index.js';
import { buildRunView } from '../../../core/run/view.js';
import { rolling } from '../../support/client/run-states.js';
import { awaitingApproval, blocked, running } from '../../support/status.js';

const at = (second: number): string => `2026-01-01T00:00:0${second}.000Z`;
const wait = { step: 'prepare', title: 'Prepare', since: at(3) };
const active = { work: 'rolling', pauseRequested: false } as const;
const approval = awaitingApproval({ ...wait, expiresAt: at(9) });
const window: RunStatus = { ...active, kind: 'waiting-for-window', window: { ...wait, why: '', text: '' } };
const failed = blocked({ code: 'GATE_HELD', message: '', remedy: '', step: 'prepare', at: at(3) });

const viewOf = (changes: Parameters<typeof rolling>[0]): string =>
  JSON.stringify(buildRunView(rolling(changes), at(8)));

const rejectedAt = (...seconds: number[]): RunState['decisions'] =>
  seconds.map((s) => ({
    action: 'approve',
    by: 'ann',
    reason: '',
    at: at(s),
    accepted: false,
    note: `cause-${s}`,
  }));

it.each<RunStatus>([
  approval,
  window,
  failed,
  { ...active, kind: 'waiting-for-caller', node: 'pg-2', since: at(3) },
  { kind: 'paused', work: 'rolling' },
])('shows only the latest rejected request of the current wait ($kind)', (status) => {
  const pauses = status.kind === 'paused' ? [{ by: 'bob', reason: '', at: at(3) }] : [];
  expect(viewOf({ status, pauses, decisions: rejectedAt(2, 4, 5) }).match(/cause-\d/g)).toEqual(['cause-5']);
  expect(viewOf({ status, pauses, decisions: rejectedAt(2) })).not.toContain('cause-');
});

it('omits a rejected request after the run continues', () => {
  expect(viewOf({ status: running(), decisions: rejectedAt(5) })).not.toContain('cause-');
});

it.each([
  { status: approval, flag: '--print-signed' },
  { status: window, flag: '--signing-key' },
  { status: failed, flag: '--signing-key' },
])('mentions $flag only if a signature is required ($status.kind)', ({ status, flag }) => {
  expect(viewOf({ status, authorization: { grant: '', requiresSignatures: true } })).toContain(flag);
  expect(viewOf({ status })).not.toContain(flag);
});
