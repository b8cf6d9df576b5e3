import { line, type Tone, type ViewBlock, type ViewLine } from '../../../core/run/view-block.js';
import { wallTime } from '../../../core/schedule/openings.js';
import { waveTerms } from '../../../core/train/view.js';
import { clipped, counted, some } from '../../../core/train/words.js';
import type { PlannedCluster, TrainPlan } from '../../train/plan.js';

const verdicts: Readonly<Record<PlannedCluster['verdict'], { readonly word: string; readonly tone: Tone }>> =
  {
    possible: { word: 'possible', tone: 'plain' },
    done: { word: 'on the target', tone: 'good' },
    busy: { word: 'busy', tone: 'attention' },
    refused: { word: 'refused', tone: 'bad' },
  };

/** What `plan` prints of a train: the verdict, what needs a person, then every cluster. A comment that is cut off keeps the first. */
export function viewOfTrainPlan(plan: TrainPlan): ViewBlock[] {
  const { clusters, timezone, to } = plan;
  const minute = (iso: string): string => wallTime(Math.floor(Date.parse(iso) / 60_000) * 60_000, timezone);
  const day = ({ verdict }: PlannedCluster, iso: string | undefined): string =>
    iso === undefined ? (verdict === 'done' ? '' : 'never') : minute(iso).replace(` ${timezone}`, '');
  const tally = Object.entries(verdicts).flatMap(([verdict, { word }]) => {
    const count = clusters.filter((c) => c.verdict === verdict).length;
    return count === 0 ? [] : [`${count} ${word}`];
  });
  const ends =
    plan.endsAt === undefined
      ? line('It would not end: windows and freezes leave some clusters no time within a year', 'bad')
      : line(`If nothing fails and people approve at once, it ends about ${minute(plan.endsAt)}`);
  const blocks: ViewBlock[] = [
    {
      kind: 'lines',
      lines: [
        line(
          `Plan of the train ${plan.train}: ${counted(clusters.length, `${plan.system} cluster`)} to ${to}`,
          'title',
        ),
        line(
          `${plan.kind === 'done' ? 'Nothing to do' : plan.kind === 'refused' ? 'Refused' : 'Possible'}: ${tally.join(', ')}`,
          plan.kind === 'refused' ? 'bad' : 'good',
        ),
        ...(plan.kind === 'done' ? [] : [ends]),
        ...notes(plan),
      ],
    },
    { kind: 'lines', lines: refusals(clusters) },
    {
      kind: 'table',
      head: ['wave', 'clusters', 'how'],
      rows: plan.waves.map((wave) => ({
        cells: [wave.name, String(clusters.filter((c) => c.wave === wave.name).length), waveTerms(wave)],
        tone: 'plain',
      })),
    },
    {
      kind: 'table',
      head: ['cluster', 'wave', 'versions', 'earliest', `likely (${timezone})`, 'verdict'],
      rows: clusters.map((c) => {
        const { word, tone } = verdicts[c.verdict];
        const codes = [...new Set(c.refusals.map((r) => r.code))].join(', ');
        const versions = c.verdict === 'done' ? to : `${c.from.join(', ') || '?'} → ${to}`;
        const verdict = `${word}${codes === '' ? '' : `: ${codes}`}${c.isLate ? '; after the deadline' : ''}`;
        return { cells: [c.name, c.wave, versions, day(c, c.earliest), day(c, c.likely), verdict], tone };
      }),
    },
  ];
  return blocks.filter((block) => (block.kind === 'table' ? block.rows : block.lines).length > 0);
}

function notes({ clusters, deadline = '', leftOut }: TrainPlan): ViewLine[] {
  const of = (text: string, is: (cluster: PlannedCluster) => boolean): ViewLine[] => {
    const names = clusters.filter(is).map((c) => c.name);
    return names.length === 0 ? [] : [line(`${text}: ${some(names, 9)}`, 'attention')];
  };
  return [
    ...of(`Would miss the deadline ${deadline}`, (c) => c.isLate),
    ...of(
      'Not planned, because a run is in progress; the train would wait for its end',
      (c) => c.verdict === 'busy',
    ),
    ...[...new Set(clusters.flatMap((c) => c.risks))].flatMap((risk) =>
      of(`With ${risk}`, (c) => c.risks.includes(risk)),
    ),
    ...of('Each of these runs would ask for approvals of its own', (c) => c.approvals.length > 0),
    ...(leftOut.length === 0 ? [] : [line(`Left out by only: ${some(leftOut, 9)}`, 'quiet')]),
  ];
}

/** A fleet is refused for a few reasons: each is told once, with its clusters. */
function refusals(clusters: readonly PlannedCluster[]): ViewLine[] {
  const alike = new Map<
    string,
    { readonly names: string[]; readonly why: string; readonly remedy: string }
  >();
  for (const { name, refusals: own } of clusters) {
    for (const { code, message, remedy } of own) {
      const why = `${code}: ${message}`;
      const key = JSON.stringify([why, remedy]);
      alike.set(key, { why, remedy, names: [...(alike.get(key)?.names ?? []), name] });
    }
  }
  return [...alike.values()].flatMap(({ names, why, remedy }) => [
    line(`${some(names, 9)}: ${clipped(why, 2000)}`, 'bad'),
    line(`  remedy: ${clipped(remedy, 2000)}`),
  ]);
}
