import { describe, expect, test } from 'vitest';
import type { MigrationRunState, WriteLedger } from '../../../core/index.js';
import { acceptedLoss } from '../../../core/kinds/major-upgrade/loss.js';
import { renderHtml } from '../../../report/html/run.js';
import { summarize } from '../../../report/summarize.js';
import { Summary } from '../../../report/summary-schema.js';
import { renderText } from '../../../report/text.js';
import { at } from './fixture.js';
import { migratedRun, spec } from './migration-fixture.js';

/**
 * B took the writes at 28.61 with asynchronous reverse replication and was lost for good; A was opened alone at 52.1.
 * @param lost acknowledged writes of the probe that are not on A, and when the first and the last were acknowledged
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

describe('R-PROOF-2: writes that went with the destination, in the window that the spec accepts by name', () => {
  test('the failure says how many, when they were confirmed, by whom, and the name of the window', () => {
    expect(acceptedLoss(lostRun(lost))).toMatchObject({
      code: 'WRITES_LOST',
      message: expect.stringMatching(
        `^(?=.*791 of 94330)(?=.*orders-18)(?=.*${at(47.5)}.*${at(49.25)}).*reverse-asynchronous`,
      ) as string,
    });
  });

  test.each([
    ['before B took the writes', { from: at(28.5), to: at(30) }],
    ['after it was declared lost', { from: at(30), to: at(60) }],
  ])('it is no excuse for writes that were acknowledged %s', (_, lostBetween) => {
    expect(acceptedLoss(lostRun({ ...lost, lostBetween }))).toBeUndefined();
  });

  test('nor where the reverse replication was synchronous', () => {
    const run = lostRun(lost, true);
    expect(acceptedLoss(run)).toBeUndefined();
    expect(summarize(run).migration?.lossWindow).toBeUndefined();
  });

  test('summary.json has the window and what it took', () => {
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
  const told = `${span}.* 791 .* missing on orders`;

  test('summary.txt and report.html begin with it', () => {
    const run = lostRun(lost);
    const text = renderText(summarize(run)).split('\n');
    expect(text[1]).toBe('!! 791 ACKNOWLEDGED WRITES WERE LOST (out of 94330)');
    expect(text[3]).toMatch(new RegExp(`^!! .*${told}$`));
    const page = renderHtml(summarize(run), run);
    expect(page).toContain('791 acknowledged writes were lost');
    expect(page).toMatch(new RegExp(`<p>[^<]*${told}.</p>`));
  });

  test('without a probe it says that nobody knows how much went', () => {
    const summary = summarize({ ...lostRun(), writes: undefined });
    expect(summary.migration?.lossWindow?.lost).toBeUndefined();
    expect(renderText(summary)).toMatch(new RegExp(`${span}.* not measured`));
  });
});
