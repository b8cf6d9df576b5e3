import { outcomeOf } from '../../core/run/status.js';
import { styleText } from 'node:util';
import type { Outcome, RunState } from '../../core/index.js';
import { summarize } from '../../activities/report/summarize.js';
import { renderText } from '../../activities/report/text.js';
import type { PlannedFault } from '../faults.js';

/* Console output that the demos share. */

export const printHeading = (title: string): void => console.log(`\n${styleText('bold', title)}`);

export function describeFault(fault: PlannedFault): string {
  if (fault.activity === 'drainNode') return 'a replica drain';
  if (fault.step === 'promote') return 'the switchover, between fencing and promotion';
  if (fault.activity === 'settlePrimary') return 'the leadership transfer, before its verification';
  return `the ${fault.activity} activity${fault.node === undefined ? '' : ` on ${fault.node}`}`;
}

/** Prints the run summary and the demo's final checks. Returns true if all checks pass. */
export function printResult(state: RunState, wanted: { expected: Outcome; kills: number }): boolean {
  const summary = summarize(state);
  console.log(`\n${renderText(summary)}`);
  const lost = state.writes?.lost;
  const shard = state.writes?.writeGaps[0]?.group;
  const history = state.writes?.linearizability;
  const checks: [boolean, string][] = [
    [outcomeOf(state) === wanted.expected, `Outcome: ${outcomeOf(state)} (expected: ${wanted.expected})`],
    [
      lost === 0,
      `Writes: ${state.writes?.acknowledged ?? 'unknown'} acknowledged, ${lost ?? 'unknown'} lost, longest write gap ${state.writes?.writeGaps[0]?.ms ?? 'unknown'} ms${shard === undefined ? '' : ` (shard ${shard})`}`,
    ],
    [(state.writes?.acknowledged ?? 0) > 0, 'At least one write was acknowledged'],
    [state.faults.length === wanted.kills, `Worker kills: ${state.faults.length} (planned: ${wanted.kills})`],
    ...(history === undefined
      ? []
      : ([
          [history.verdict === 'linearizable', `${history.operations} reads and writes: ${history.verdict}`],
        ] satisfies [boolean, string][])),
    [state.borrowed.length === 0 && state.leftUndone.length === 0, 'All temporary changes were reverted'],
  ];
  return printChecks(checks);
}

/** Prints each check with its result. Returns true if all checks pass. */
export function printChecks(checks: readonly (readonly [boolean, string])[]): boolean {
  for (const [passed, text] of checks)
    console.log(`${passed ? styleText('green', '✓') : styleText('red', '✗')} ${text}`);
  return checks.every(([passed]) => passed);
}
