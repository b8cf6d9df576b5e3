import xterm from '@xterm/headless';
import { afterAll, describe, expect, it } from 'vitest';
import { RollgateError, type RunState } from '../../../core/index.js';
import { createEventTracker } from '../../../client/cli/run-lines.js';
import { copyingRun, migratedRun, waitingRun } from '../report/migration-fixture.js';
import { fakeRun } from '../../support/client/fake-client.js';
import { rollgate } from '../../support/client/rollgate.js';
import { ended, plan, rolling, waiting } from '../../support/client/run-states.js';
import { blocked } from '../../support/status.js';
import { specFile } from '../../support/client/spec-file.js';

const watched = (...looks: (RunState | RollgateError)[]) => ({ get: () => Promise.resolve(fakeRun(looks)) });

describe.concurrent('watch', () => {
  it('prints each event once, then the outcome, and exits with its code', async () => {
    const client = watched(rolling(), rolling(), ended('rolled-back'));
    const { code, stdout, stderr } = await rollgate(['watch', 'orders'], { client });
    expect(code).toBe(3);
    const lines = stdout.trim().split('\n');
    expect(lines).toHaveLength(4);
    expect(lines[1]).toMatch(/^2026-01-01T00:00:01\.000Z {2}node .*\[replace\/pg-2\] pg-2 draining$/);
    expect(lines[3]).toBe('orders: rolled-back');
    expect(stderr).toBe('');
  });

  it('prints events and a final record with the exit code as NDJSON', async () => {
    const { code, stdout } = await rollgate(['watch', 'orders', '-o', 'ndjson'], {
      client: watched(rolling(), ended('completed')),
    });
    expect(code).toBe(0);
    const lines = stdout
      .trim()
      .split('\n')
      .map((l) => JSON.parse(l) as Record<string, unknown>);
    expect(lines.map((l) => l.type)).toEqual(['event', 'event', 'event', 'end']);
    expect(lines.at(-1)).toMatchObject({ exitCode: 0, run: { outcome: 'completed' } });
  });

  it('draws the node table on a terminal', async () => {
    const { code, stdout } = await rollgate(['watch', 'orders'], {
      client: watched(rolling(), ended('completed')),
      terminal: true,
      env: { NO_COLOR: '1' },
    });
    expect(code).toBe(0);
    expect(stdout).toMatch(/pg-2 +draining +replica +17\.5/);
    expect(stdout).toContain('Outcome: completed');
  });

  it('keeps earlier output when the table grows and shrinks at the bottom of the screen', async () => {
    const { stdout } = await rollgate(['watch', 'orders'], {
      client: watched(rolling(), waiting(), rolling(), ended('completed')),
      terminal: true,
    });
    const terminal = new xterm.Terminal({ rows: 24, cols: 200, convertEol: true, allowProposedApi: true });
    const earlier = 'earlier output\n'.repeat(30);
    await new Promise<void>((done) => terminal.write(earlier + stdout, done));
    const { active } = terminal.buffer;
    const lines = Array.from({ length: active.length }, (_, i) => active.getLine(i)?.translateToString(true));
    const screen = lines.join('\n');
    expect(screen.slice(0, earlier.length)).toBe(earlier);
    expect(screen.match(/\[replace\/pg-2\]|NODE +STATUS|Phase|Outcome/g)).toEqual([
      '[replace/pg-2]',
      'Outcome',
      'NODE  STATUS',
    ]);
  });

  it('shows the location of the report unless the run wrote none', async () => {
    const output = async (state: RunState) =>
      (await rollgate(['watch', 'orders'], { client: watched(state), terminal: true })).stdout;
    const terminated = { ...ended('failed'), timeline: [] };
    const { id, startedAt: at } = terminated.run;
    const finished: RunState = {
      ...terminated,
      timeline: [{ at, kind: 'failure', text: 'The run failed', outcome: 'failed' }],
    };
    expect(await output(finished)).toContain(`${id}/report.html`);
    expect(await output(finished)).toContain(`rollgate report orders --run-id ${id}`);
    expect(await output(terminated)).not.toContain('report.html');
    const leftUndone = [{ what: 'report', command: 'rollgate report orders', error: 'ENOSPC' }];
    expect(await output({ ...finished, leftUndone })).not.toContain('report.html');
  });

  it.each([true, false])(
    'prints an event with its own time before the next poll (terminal: %s)',
    async (terminal) => {
      const at = '2026-01-01T00:00:03.000Z';
      const state = rolling({
        timeline: [{ at, kind: 'migration', step: 'accept', text: 'Stopped replication' }],
      });
      const gone = new RollgateError('RUN_NOT_FOUND', 'gone', '');
      for (const polls of [[state], [state, state]]) {
        const { stdout } = await rollgate(['watch', 'orders'], { client: watched(...polls, gone), terminal });
        expect(stdout.split(`${at}  upgrade     [finalize] Stopped replication\n`)).toHaveLength(2);
      }
    },
  );

  it('prints the approve command once per approval and keeps waiting', async () => {
    const { code, stderr } = await rollgate(['watch', 'orders'], {
      client: watched(waiting(), waiting(), ended('completed')),
    });
    expect(code).toBe(0);
    expect(stderr.match(/rollgate approve orders/g)).toHaveLength(1);
    expect(stderr).toContain(`--step switchover/default --plan-hash ${plan.hash}`);
  });

  it('prints the recovery commands once after a failed step', async () => {
    const failure = {
      step: 'replace/pg-2',
      code: 'GATE_HELD',
      message: 'pg-2 lags',
      remedy: 'Let it catch up.',
      at: '2026-01-01T00:00:02.000Z',
    };
    const stuck = rolling({ status: blocked(failure) });
    const { stderr } = await rollgate(['watch', 'orders'], {
      client: watched(stuck, stuck, ended('completed')),
    });
    expect(stderr).toMatch(
      /^Fix: Let it catch up\.\n.*rollgate retry orders.*skip\|rollback\|abort orders.*\n$/,
    );
  });

  it('does not ask for a decision while the run waits for a primary', async () => {
    const failure = {
      code: 'NO_PRIMARY',
      message: 'pg-1 is silent',
      remedy: 'It goes on by itself.',
      at: '',
    };
    const { stderr } = await rollgate(['watch', 'orders'], {
      client: watched(rolling({ status: blocked(failure) }), ended('completed')),
    });
    expect(stderr).toBe('Fix: It goes on by itself.\n');
  });

  it('R-SAGA-6: prints copy progress once per 10% and explains major upgrade approvals', async () => {
    const copying = copyingRun();
    const { code, stdout, stderr } = await rollgate(['watch', 'orders', '-o', 'ndjson'], {
      client: watched(copying, copying, waitingRun('cutover'), waitingRun('accept'), migratedRun()),
    });
    expect(code).toBe(0);
    expect(stdout.match(/"type":"progress".*"remainingMs":4228/g)).toHaveLength(1);
    const plain = await rollgate(['watch', 'orders'], { client: watched(copying, copying, migratedRun()) });
    expect(plain.stderr.match(/Z {2}progress +Copy: 64.0 MiB of/g)).toHaveLength(1);
    expect(stderr).toMatch(/fences orders.*\n.*rollgate approve orders --step cutover/);
    expect(stderr).toMatch(/no longer roll back.*\n.*--step finalize/);
    expect(JSON.parse(stdout.trim().split('\n').at(-1) ?? '')).toMatchObject({
      type: 'end',
      migration: { phase: 'accepted', authority: 'destination' },
    });
  });

  it('--exit-on-approval exits with 5', async () => {
    const { code } = await rollgate(['watch', 'orders', '--exit-on-approval'], {
      client: watched(waiting()),
    });
    expect(code).toBe(5);
  });

  it('--timeout exits with 124, even if the status query hangs', async () => {
    const late = await rollgate(['watch', 'orders', '--timeout', '100ms'], { client: watched(rolling()) });
    expect(late.code).toBe(124);
    expect(late.stderr).toContain('rollgate watch orders');
    const mute = await rollgate(['watch', 'orders', '--timeout', '100ms'], { client: watched() });
    expect(mute.code).toBe(124);
  });

  it('waits through a worker outage and reports it once', async () => {
    const away = new RollgateError('NO_WORKER', 'nobody answered', 'rollgate worker');
    const { code, stderr } = await rollgate(['watch', 'orders'], {
      client: watched(rolling(), away, away, ended('completed')),
    });
    expect(code).toBe(0);
    expect(stderr).toMatch(/^.*retrying: nobody answered\n$/);
  });

  it('exits with 130 when interrupted and reports that the run continues', async () => {
    const interrupt = new AbortController();
    setTimeout(() => interrupt.abort(), 50);
    const { code, stderr } = await rollgate(['watch', 'orders'], {
      client: watched(rolling()),
      signal: interrupt.signal,
    });
    expect(code).toBe(130);
    expect(stderr).toMatch(/^interrupted\n {2}The run continues.*rollgate watch orders\n$/);
  });

  it('exits on any other error', async () => {
    const client = watched(rolling(), new RollgateError('RUN_NOT_FOUND', 'gone', 'rollgate list'));
    expect((await rollgate(['watch', 'orders'], { client })).code).toBe(6);
  });
});

describe.concurrent('start --wait', () => {
  const { file, remove } = specFile();
  afterAll(remove);

  const started = (...looks: RunState[]) => ({ start: () => Promise.resolve(fakeRun(looks)) });

  it.each([
    ['completed', 0],
    ['failed', 1],
    ['rolled-back', 3],
  ] as const)('a %s run exits with %i and prints only the final state on stdout', async (outcome, code) => {
    const client = started(rolling(), ended(outcome));
    const result = await rollgate(['start', '-f', file, '--wait', '-o', 'json'], { client });
    expect(result.code).toBe(code);
    expect(JSON.parse(result.stdout)).toMatchObject({ status: { outcome } });
    expect(result.stderr).toContain('pg-2 draining');
  });

  it('waits for an approval, or exits with 5 with --exit-on-approval', async () => {
    const on = await rollgate(['start', '-f', file, '--wait'], {
      client: started(waiting(), ended('completed')),
    });
    expect(on.code).toBe(0);
    expect(on.stderr).toContain('rollgate approve orders --step switchover/default');
    const off = await rollgate(['start', '-f', file, '--wait', '--exit-on-approval'], {
      client: started(rolling(), waiting()),
    });
    expect(off.code).toBe(5);
  });

  it('--timeout exits with 124', async () => {
    const { code } = await rollgate(['start', '-f', file, '--wait', '--timeout', '50ms'], {
      client: started(rolling()),
    });
    expect(code).toBe(124);
  });
});

describe('event deduplication', () => {
  it('returns only new events, even after the timeline was pruned', () => {
    const tell = createEventTracker();
    const event = (text: string) => ({ at: '2026-01-01T00:00:00.000Z', kind: 'step', text }) as const;
    expect(tell([event('a'), event('b'), event('b'), event('c')]).map((e) => e.text)).toEqual([
      'a',
      'b',
      'b',
      'c',
    ]);
    expect(tell([event('a'), event('c'), event('d')]).map((e) => e.text)).toEqual(['d']);
    expect(tell([event('a'), event('c'), event('d'), event('d')]).map((e) => e.text)).toEqual(['d']);
  });
});
