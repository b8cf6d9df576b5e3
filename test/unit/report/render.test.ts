import { describe, expect, test } from 'vitest';
import type { Linearizability, RunState } from '../../../core/index.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { nodeSpans } from '../../../activities/report/html/timeline/nodes.js';
import { summarize } from '../../../activities/report/summarize.js';
import { renderText } from '../../../activities/report/text.js';
import { at, failedRun, finishedRun, runInProgress, squeezed } from './fixture.js';

const textOf = (state: RunState): string => renderText(summarize(state));
const htmlOf = (state: RunState): string => renderHtml(summarize(state), state);

function checkedRun(linearizability: Linearizability): RunState {
  const run = finishedRun();
  return { ...run, writes: run.writes && { ...run.writes, linearizability } };
}

describe('R-PROOF-1: summary.txt', () => {
  test('describes a successful run', () => {
    const text = textOf(finishedRun());
    expect(text).toContain('orders: postgres 17.5 → 17.10  COMPLETED');
    expect(squeezed(text)).toMatch(
      /Acknowledged: 48,213 Lost: 0 .* Longest write gap: 431 ms \(during switchover\/default\)/,
    );
    expect(squeezed(text)).toContain('pg-1 primary → replica 17.5 → 17.10 17.10 complete');
    expect(squeezed(text)).toContain('fenced at: 0/70001C8 Candidate replayed up to: 0/70001C8');
    expect(squeezed(text)).toContain('Temporary changes None.');
    expect(text).not.toContain('!!');
  });

  test('reports the client pause at the proxy separately from the write gap', () => {
    const run = finishedRun();
    const held = { ...run, switchovers: run.switchovers.map((h) => ({ ...h, clientsWaitedMs: 2631 })) };
    expect(squeezed(textOf(held))).toContain('Write gap: 431 ms Client pause: at most 2631 ms');
    expect(htmlOf(held)).toContain('<dt>Client pause');
    expect(htmlOf(run)).not.toContain('<dt>Client pause');
    expect(htmlOf(held)).toMatch(/Key figures[^]*at the proxy[^]*Switchover/);
    expect(htmlOf(run)).not.toContain('at the proxy');
  });

  test('omits the phase after the promotion if the promotion time is unknown', () => {
    const run = finishedRun();
    const html = htmlOf({
      ...run,
      switchovers: run.switchovers.map((h) => ({ ...h, promotedAt: undefined })),
    });
    expect(html).toContain('Fencing, promotion and final steps');
    expect(html).not.toContain('After promotion');
  });

  test('names both workers after a takeover', () => {
    const run = finishedRun();
    const takeover = { silent: '41@ci-1', by: '7@ci-2' };
    const taken = { ...run, switchovers: run.switchovers.map((h) => ({ ...h, takeover })) };
    for (const shown of [textOf, htmlOf]) {
      expect(shown(taken)).toMatch(/7@ci-2 took over .*41@ci-1/);
      expect(shown(run)).not.toContain('took over');
    }
  });

  test('R-PROOF-2: shows a lost write first', () => {
    const text = textOf(failedRun());
    expect(text.split('\n')[1]).toBe('!! 1 ACKNOWLEDGED WRITE WAS LOST');
    expect(text).toContain('1 of 21,007');
    expect(text).toContain('writer 3, seq 2601');
    expect(text).toContain('WRITES_LOST');
    expect(squeezed(text)).toMatch(/Action required .*synchronous_standby_names on pg-1/);
    expect(squeezed(text)).toMatch(/Temporary changes .*\(empty\) .*How to restore: \S/);
  });

  test('R-PROOF-2: reports the linearizability result', () => {
    const line = (checked: Linearizability) => textOf(checkedRun(checked));
    const base = { operations: 31_204, registers: 3 };
    expect(squeezed(line({ verdict: 'linearizable', ...base }))).toContain(
      'Linearizable: yes, 31,204 operations on 3 registers',
    );
    expect(squeezed(line({ verdict: 'unchecked', ...base, reason: 'no program' }))).toContain(
      'Linearizable: not checked: no program',
    );
    const violated = line({ verdict: 'violated', ...base, registers: 1, reason: 'register 0: no order' });
    expect(violated.split('\n')[1]).toBe('!! THE HISTORY OF WRITES AND READS IS NOT LINEARIZABLE');
    expect(squeezed(violated)).toContain(
      'Linearizable: VIOLATED, 31,204 operations on 1 register: register 0: no order',
    );
    expect(textOf(finishedRun())).not.toMatch(/linearizable/i);
  });

  test("ends a request without a reason with the requester's name", () => {
    const run = finishedRun();
    const text = textOf({ ...run, decisions: run.decisions.map((d) => ({ ...d, reason: '' })) });
    expect(text).toMatch(/resume +\[unverified\] mira$/m);
  });

  test('reports no measurements without probe results', () => {
    const run = finishedRun();
    const text = textOf({ ...run, writes: undefined });
    expect(text).toContain('not measured: the probe results are unavailable');
    expect(text).not.toMatch(/Lost:|gap: +\d/);
  });

  test('R-PROOF-2: reports unobserved periods and no write gap for them', () => {
    const run = finishedRun();
    const unprobed = { ms: 2000, from: at(28), to: at(30) };
    const state = { ...run, writes: run.writes && { ...run.writes, unobserved: [unprobed] } };
    const text = textOf(state);
    expect(squeezed(text)).toContain(
      'NOT OBSERVED for 2.0 s starting at 2026-03-04 03:52:39 UTC (during switchover/default)',
    );
    expect(summarize(state).switchovers[0]?.writeGapMs).toBeUndefined();
    expect(htmlOf(state)).toContain('Measurements are incomplete');
    expect(htmlOf(run)).not.toContain('Measurements are incomplete');
    expect(summarize(run).switchovers[0]?.writeGapMs).toBe(431);
  });

  test('R-SAGA-5: shows that a node remained on its version if its software never changed', () => {
    const run = failedRun();
    const [first, second] = run.nodes.map((n, i) => ({
      ...n,
      startedAt: at(1),
      swappedAt: i === 0 ? undefined : at(2),
    }));
    if (!first || !second) throw new Error('the fixture has two nodes');
    const text = textOf({ ...run, direction: 'back', nodes: [first, second] });
    expect(text).toContain(`remained on ${first.from}`);
    expect(text).toContain(`back to ${second.from}`);
  });

  test('shows the last update, overrides and next command of a run in progress', () => {
    const text = textOf(runInProgress());
    expect(text).toContain('RUNNING (rolling)');
    expect(text).toContain('last updated 2026-03-04 03:52:31');
    expect(text).toContain('not measured yet');
    expect(squeezed(text)).toMatch(/Temporary changes .*drain .*pg-3.* drained/);
    expect(squeezed(text)).toContain('To continue rollgate watch orders');
  });
});

describe('R-PROOF-1: report.html', () => {
  test('has no scripts or external resources, and forbids both by policy', () => {
    const page = htmlOf(finishedRun());
    expect(page).toContain("default-src 'none'");
    expect(page).not.toMatch(/<script|\son\w+="|https?:|url\(|@import/i);
    expect(page).toContain('prefers-color-scheme: dark');
  });

  test('escapes all text in content and attributes', () => {
    const evil = `"><img src=x onerror=alert(1)>'&`;
    const run = failedRun();
    const page = htmlOf({
      ...run,
      run: { ...run.run, cluster: evil, id: evil, system: evil },
      resumeHint: evil,
      plan: run.plan && { ...run.plan, hash: evil, notes: [evil], windows: [{ name: evil, risk: evil }] },
      nodes: run.nodes.map((n) => ({ ...n, id: evil, reason: evil, from: evil })),
      timeline: run.timeline.map((e) => ({ ...e, node: evil, text: `${evil} failed: ${evil}` })),
      gates: run.gates.map((g) => ({ ...g, observed: evil, required: evil, node: evil })),
      decisions: run.decisions.map((d) => ({ ...d, by: evil, reason: evil, note: evil })),
      borrowed: run.borrowed.map((b) => ({
        ...b,
        name: evil,
        formerValue: evil,
        value: evil,
        giveBack: evil,
      })),
      leftUndone: [{ what: evil, command: evil, error: evil }],
      faults: [{ kind: evil, during: evil, at: at(3) }],
      switchovers: finishedRun().switchovers.map((h) => ({ ...h, from: evil, to: evil })),
      steps: run.steps.map((s) => ({ ...s, id: evil, title: evil })),
      status: { ...run.status, failure: { message: evil, remedy: evil, code: evil, at: at(4) } },
      writes: run.writes && { ...run.writes, lostKeys: [evil] },
    });
    expect(page).not.toContain('<img');
    expect(page).not.toContain('">&lt;');
    expect(page).toContain('&quot;&gt;&lt;img src=x onerror=alert(1)&gt;&#39;&amp;');
  });

  test('R-PROOF-2: shows a lost write first', () => {
    const page = htmlOf(failedRun());
    expect(page).toContain('role="alert"');
    expect(page).toMatch(/1 acknowledged write was lost[^]*<h2>Timeline/);
    expect(htmlOf(finishedRun())).not.toContain('role="alert"');
  });

  test('R-PROOF-2: reports the linearizability result and shows a violation first', () => {
    const base = { operations: 31_204, registers: 3 };
    const good = htmlOf(checkedRun({ verdict: 'linearizable', ...base }));
    expect(good).toContain('yes, 31,204 operations on 3 registers');
    expect(good).not.toContain('role="alert"');
    const bad = htmlOf(checkedRun({ verdict: 'violated', ...base, reason: '<b>register 0</b>' }));
    expect(bad).toContain('role="alert"');
    expect(bad).toMatch(/is not linearizable[^]*<h2>Timeline/);
    expect(bad).toContain('&lt;b&gt;register 0');
    const unchecked = htmlOf(checkedRun({ verdict: 'unchecked', ...base, reason: 'no program' }));
    expect(unchecked).toContain('not checked: no program');
    expect(good).toContain('take effect atomically');
    expect(unchecked).not.toContain('take effect atomically');
    expect(htmlOf(finishedRun())).not.toMatch(/linearizable/i);
  });

  test('draws nodes, statuses, lag, the switchover, gaps, faults and requests', () => {
    const page = htmlOf(finishedRun());
    for (const part of [
      'pg-2 rejoining, 8.0 s',
      'class="lag-line"',
      'Switchover pg-1 → pg-2: completed',
      'started at 03:52:39.710',
      'Write gap of 431 ms during switchover/default',
      'worker killed with SIGKILL during the drain of a replica',
      '[unverified] mira',
      'pause by mira: a nightly export is still running',
    ]) {
      expect(page).toContain(part);
    }
    expect(page).not.toMatch(/NaN|Infinity|undefined/);
  });

  test('marks an unfinished run as in progress', () => {
    const page = htmlOf(runInProgress());
    expect(page).toContain('In progress');
    expect(page).toContain('not measured yet');
    expect(page).not.toMatch(/NaN|Infinity|undefined/);
  });

  test('renders a run that has just started', () => {
    const run = runInProgress();
    const page = htmlOf({
      ...run,
      plan: undefined,
      steps: [],
      nodes: [],
      timeline: [],
      samples: [],
      gates: [],
    });
    expect(page).toContain('</html>');
    expect(page).not.toMatch(/NaN|Infinity|undefined/);
  });
});

describe('R-ROLL-2: node status history', () => {
  test('covers the whole run from pending to complete', () => {
    const spans = nodeSpans(finishedRun(), 'pg-3', at(45.1));
    expect(spans.map((s) => s.status)).toEqual([
      'pending',
      'draining',
      'drained',
      'upgrading',
      'rejoining',
      'complete',
    ]);
    for (const [i, span] of spans.entries()) if (i > 0) expect(span.from).toBe(spans[i - 1]?.to);
    expect(spans.at(-1)?.to).toBe(at(45.1));
  });

  test('includes failures and does not match node names by prefix', () => {
    expect(nodeSpans(failedRun(), 'pg-2', at(22)).map((s) => s.status)).toContain('failed');
    expect(nodeSpans(failedRun(), 'pg', at(22)).map((s) => s.status)).toEqual(['pending']);
  });
});
