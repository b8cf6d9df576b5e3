import { describe, expect, test } from 'vitest';
import type { MigrationRunState } from '../../../core/kinds/major-upgrade/types.js';
import type { WriteLedger } from '../../../core/index.js';
import { acceptedLoss } from '../../../core/kinds/major-upgrade/loss.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { Summary } from '../../../activities/report/summary-schema.js';
import { renderText } from '../../../activities/report/text.js';
import { at } from './fixture.js';
import { migratedRun, spec } from './migration-fixture.js';

/**
 * Returns a major upgrade whose target accepted writes from second 28.61 and was then lost. The source
 * resumed without it at second 52.1. Reverse replication is asynchronous by default.
 * @param lost The ledger fields that describe the writes missing on the source.
 */
function lostRun(lost: Partial<WriteLedger> = {}, synchronousReverse = false): MigrationRunState {
  const run = migratedRun();
  const { migration, writes, plan } = run;
  if (!writes || !plan) throw new Error('the fixture is a migration');
  return {
    ...run,
    spec: {
      cluster: run.spec.cluster,
      destination: run.spec.cluster,
      migration: { ...spec, observe: { ...spec.observe, synchronousReverse } },
    },
    plan: {
      ...plan,
      windows: synchronousReverse
        ? []
        : [{ name: 'reverse-asynchronous', risk: 'what B had not sent is lost' }],
    },
    writes: { ...writes, ...lost },
    migration: {
      ...migration,
      phase: 'discarded',
      authority: 'source',
      course: { kind: 'alone', lost: 'destination', discard: false },
      phases: [
        ...migration.phases.filter((p) => Date.parse(p.at) <= Date.parse(at(52.1))),
        { phase: 'discarded', at: at(52.2) },
      ],
      switches: migration.switches.slice(0, 1),
    },
  };
}

const lost = {
  lost: 791,
  lostKeys: ['writer 3, seq 2601'],
  lostBetween: { from: at(47.5), to: at(49.25) },
};

describe('R-PROOF-2: writes lost with the target cluster under an acknowledged risk', () => {
  test('names the count, period, cluster and risk in the failure', () => {
    expect(acceptedLoss(lostRun(lost))).toMatchObject({
      code: 'WRITES_LOST',
      message: expect.stringMatching(
        `^(?=.*791 of 94330)(?=.*orders-18)(?=.*${at(47.5)}.*${at(49.25)}).*reverse-asynchronous`,
      ) as string,
    });
  });

  test.each([
    ['before the cutover', { from: at(28.5), to: at(30) }],
    ['after the target was declared lost', { from: at(30), to: at(60) }],
  ])('does not cover writes that were acknowledged %s', (_, lostBetween) => {
    expect(acceptedLoss(lostRun({ ...lost, lostBetween }))).toBeUndefined();
  });

  test('does not apply to synchronous reverse replication', () => {
    const run = lostRun(lost, true);
    expect(acceptedLoss(run)).toBeUndefined();
    expect(summarize(run).migration?.lossWindow).toBeUndefined();
  });

  test('reports data that is not replicated as lost, even with synchronous reverse replication', () => {
    const run = lostRun({}, true);
    const summary = summarize(run);
    expect(Summary.parse(summary).migration?.targetLost).toBe(true);
    for (const report of [renderText(summary), renderHtml(summary, run)])
      expect(report).toContain('large objects');
    expect(renderText(summarize(migratedRun()))).not.toContain('large objects');
  });

  test('records the period and the loss in summary.json', () => {
    const summary = summarize(lostRun(lost));
    expect(Summary.parse(JSON.parse(JSON.stringify(summary)))).toMatchObject({
      writes: { lost: 791, lostBetween: lost.lostBetween },
      migration: {
        lossWindow: { window: 'reverse-asynchronous', from: at(28.61), to: at(52.1), lost: 791 },
      },
      windows: [{ name: 'reverse-asynchronous' }],
    });
  });

  const span = 'orders-18 .* 2026-03-04 03:52:39 to 2026-03-04 03:53:03 UTC .*reverse-asynchronous';
  const expected = `${span}.* 791 .* missing on orders`;

  test('shows the loss at the top of summary.txt and report.html', () => {
    const run = lostRun(lost);
    const text = renderText(summarize(run)).split('\n');
    expect(text[1]).toBe('!! 791 ACKNOWLEDGED WRITES WERE LOST');
    expect(text[2]).toContain('791 of 94,330');
    expect(text[4]).toMatch(new RegExp(`^!! .*${expected}.$`));
    const page = renderHtml(summarize(run), run);
    expect(page).toContain('791 acknowledged writes were lost');
    expect(page).toMatch(new RegExp(`<p>[^<]*${expected}.</p>`));
  });

  test('reports the loss as not measured without a probe', () => {
    const summary = summarize({ ...lostRun(), writes: undefined });
    expect(summary.migration?.lossWindow?.lost).toBeUndefined();
    expect(renderText(summary)).toMatch(new RegExp(`${span}.* not measured`));
  });
});
