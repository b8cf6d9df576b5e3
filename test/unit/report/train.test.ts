import { describe, expect, test } from 'vitest';
import type { Train } from '../../../core/train/state.js';
import { summarizeTrain, viewOfTrain } from '../../../core/train/view.js';
import { renderTrainHtml } from '../../../activities/report/html/train/page.js';
import { toMarkdown } from '../../../workflows/engine/publish.js';
import { trains, trainStates } from '../../support/client/train-states.js';

const pageOf = (train: Train): string => renderTrainHtml(train, '2027-01-12T13:00:00.000Z');
const textOf = (train: Train): string =>
  pageOf(train)
    .replace(/<style>[^]*<\/style>|<[^>]*>/g, ' ')
    .replace(/\s+/g, ' ');

describe('R-PROOF-1: the report of a release train', () => {
  test('draws waits and a failed run that was later retried', () => {
    const titles = [...pageOf(trains.completed).matchAll(/<title>([^<]*)<\/title/g)].map(([, title = '']) =>
      title.trim(),
    );
    expect(titles).toEqual(
      expect.arrayContaining([
        'Awaiting window, 2027-01-11 20:00:00 – 2027-01-12 09:00:00, 13 h 0 min',
        'Wave 1: canary: Soak period, 2027-01-12 09:20:00 – 11:20:00, 2 h 0 min',
        'db-2: Failed, 2027-01-12 11:40:00 – 12:00:00, 20 min 0 s',
        'Halted, 2027-01-12 12:00:00 – 13:10:00, 1 h 10 min',
        'db-2: Completed, 2027-01-12 13:10:00 – 13:30:00, 20 min 0 s',
        'Awaiting approval, 2027-01-12 13:30:00 – 15:40:00, 2 h 10 min',
        'approve by ada, 2027-01-12 15:40:00',
      ]),
    );
  });

  test("shows what the train is waiting for and each cluster's probe results", () => {
    expect(textOf(trains.halted)).toMatch(/Halted until [^:]*: db-2.*rollgate train resume/);
    expect(textOf(trains.completed)).toContain(
      'db-1 small completed 2027-01-12 11:20:00 20 min 0 s 1,000 0 412 ms',
    );
  });

  test('shows an alarm for lost writes even if the cluster was retried', () => {
    const lossy = { ...trains.completed, progress: { ...trains.completed.progress, lost: 2 } };
    expect(textOf(lossy)).toContain('2 acknowledged writes lost');
    expect(pageOf(trains.completed)).not.toContain('role="alert"');
  });

  test("escapes text from operators and servers in HTML and in the Temporal UI's Markdown", () => {
    for (const train of trains.all) expect(pageOf(train)).not.toMatch(/<script|NaN|undefined/);
    expect(pageOf(trains.completed)).toContain('&lt;script&gt;');
    const markdown = viewOfTrain(trains.halted).map(toMarkdown).join('\n\n');
    expect(markdown).toContain(
      '\\<script>alert(1)\\</script> \\[a\\](http://b.example) \\*c\\* \\`d\\` \\| \\_e\\_',
    );
    expect(markdown).not.toMatch(/(?<!\\)[<[]/);
  });

  test('gives the Temporal UI a one-line summary without external text', () => {
    expect([trains.closed, trains.halted, trains.asking].map(summarizeTrain)).toEqual([
      'Waiting in wave 1 of 3, 0 of 6 clusters upgraded (waiting for a maintenance window)',
      'Halted in wave 2 of 3, 2 of 6 clusters upgraded (waiting for an operator)',
      'Waiting in wave 3 of 3, 3 of 6 clusters upgraded (waiting for approval)',
    ]);
  });

  test('expands only the clusters that need attention in a fleet of 300', () => {
    const halted = trainStates(300).find((train) => train.progress.status === 'halted') ?? trains.halted;
    const open = /<details open>[^]*?<\/details>/.exec(pageOf(halted))?.[0] ?? '';
    expect(open.match(/db-\d+(?=<\/td>)/g)).toEqual(['db-2']);
    expect(new Set(pageOf(halted).match(/db-\d+(?=<\/td>)/g)).size).toBe(300);
  });
});
