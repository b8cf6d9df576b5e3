import { line, type Tone, type ViewBlock, type ViewLine } from '../../../core/run/view-block.js';
import { wallTime } from '../../../core/schedule/openings.js';
import { waveTerms } from '../../../core/train/view.js';
import { counted } from '../../../core/format.js';
import { clipped, some } from '../../../core/train/words.js';
import type { PlannedCluster, TrainPlan } from '../../train/plan.js';

const verdicts: Readonly<Record<PlannedCluster['verdict'], { readonly word: string; readonly tone: Tone }>> =
  {
    possible: { word: 'ready', tone: 'plain' },
    done: { word: 'up to date', tone: 'good' },
    busy: { word: 'busy', tone: 'attention' },
    refused: { word: 'refused', tone: 'bad' },
  };

/** The number of clusters listed without `--verbose`. */
const defaultLimit = 10;

/** What `plan` prints of a train: the verdict, what needs a person, then every cluster. A comment that is cut off keeps the first. */
export function viewOfTrainPlan(
  plan: TrainPlan,
  { verbose = false }: { readonly verbose?: boolean } = {},
): ViewBlock[] {
  const limit = verbose ? Infinity : defaultLimit;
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
      ? line(
          'The release train cannot finish: maintenance windows and change freezes leave no time to upgrade some clusters within the next year',
          'bad',
        )
      : line(`Estimated completion: ${minute(plan.endsAt)}, assuming no failures and immediate approvals`);
  const footer = [`Times are in ${timezone}.`];
  if (clusters.length > limit)
    footer.push(
      `Showing the first ${limit} of ${clusters.length} clusters. Use --verbose to list all of them.`,
    );
  const blocks: ViewBlock[] = [
    {
      kind: 'lines',
      lines: [
        line(
          `Plan for release train ${plan.train}: upgrade ${counted(clusters.length, `${plan.system} cluster`)} to ${to}`,
          'title',
        ),
        line(
          `${plan.kind === 'done' ? 'Nothing to do' : plan.kind === 'refused' ? 'Refused' : 'Ready to start'}: ${tally.join(', ')}`,
          plan.kind === 'refused' ? 'bad' : 'good',
        ),
        ...(plan.kind === 'done' ? [] : [ends]),
        ...notes(plan, limit),
      ],
    },
    { kind: 'lines', lines: refusals(clusters, limit) },
    {
      kind: 'table',
      head: ['wave', 'clusters', 'settings'],
      rows: plan.waves.map((wave) => ({
        cells: [wave.name, String(clusters.filter((c) => c.wave === wave.name).length), waveTerms(wave)],
        tone: 'plain',
      })),
    },
    {
      kind: 'table',
      head: ['cluster', 'wave', 'versions', 'earliest start', 'estimated start', 'verdict'],
      rows: clusters.slice(0, limit).map((c) => {
        const { word, tone } = verdicts[c.verdict];
        const codes = [...new Set(c.refusals.map((r) => r.code))].join(', ');
        const versions = c.verdict === 'done' ? to : `${c.from.join(', ') || '?'} → ${to}`;
        const verdict = `${word}${codes === '' ? '' : `: ${codes}`}${c.isLate ? '; expected to miss the deadline' : ''}`;
        return { cells: [c.name, c.wave, versions, day(c, c.earliest), day(c, c.likely), verdict], tone };
      }),
    },
    { kind: 'lines', lines: footer.map((text) => line(text, 'quiet')) },
  ];
  return blocks.filter((block) => (block.kind === 'table' ? block.rows : block.lines).length > 0);
}

function notes({ clusters, deadline = '', leftOut }: TrainPlan, limit: number): ViewLine[] {
  const of = (text: string, is: (cluster: PlannedCluster) => boolean): ViewLine[] => {
    const names = clusters.filter(is).map((c) => c.name);
    return names.length === 0 ? [] : [line(`${text}: ${some(names, limit)}`, 'attention')];
  };
  return [
    ...of(`Clusters expected to miss the deadline (${deadline})`, (c) => c.isLate),
    ...of(
      'Clusters not planned because another run is in progress (the train will wait for that run)',
      (c) => c.verdict === 'busy',
    ),
    ...[...new Set(clusters.flatMap((c) => c.risks))].flatMap((risk) =>
      of(`Clusters whose plan includes ${risk}`, (c) => c.risks.includes(risk)),
    ),
    ...of('Clusters whose runs require separate approvals', (c) => c.approvals.length > 0),
    ...(leftOut.length === 0
      ? []
      : [line(`Clusters excluded by spec.only: ${some(leftOut, limit)}`, 'quiet')]),
  ];
}

/** A fleet is refused for a few reasons: each is told once, with its clusters. */
function refusals(clusters: readonly PlannedCluster[], limit: number): ViewLine[] {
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
    line(`${some(names, limit)}: ${clipped(why, 2000)}`, 'bad'),
    line(`  Fix: ${clipped(remedy, 2000)}`),
  ]);
}
