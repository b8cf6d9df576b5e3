import { line, type Tone, type ViewBlock, type ViewLine } from '../run/view-block.js';
import { capitalized, counted, duration } from '../format.js';
import type { WaveSpec } from './spec.js';
import type {
  ClusterProgress,
  ClusterStatus,
  Train,
  TrainProgress,
  TrainStatus,
  TrainWait,
} from './state.js';
import { isFinished, isInProgress, own, progressIn, statusOf, whyOf } from './state.js';
import { clipped, clusterStatusLabels, some } from './words.js';

/** A cluster of a train, as people are shown it. */
export interface ShownCluster extends Omit<ClusterProgress, 'status'> {
  readonly name: string;
  readonly wave: string;
  readonly status: ClusterStatus;
}

export const clustersOf = (train: Train): ShownCluster[] =>
  train.fleet.clusters.map(({ name, wave }) => {
    const progress = progressIn(train, name);
    return { ...progress, name, wave, status: statusOf(train, name, progress) };
  });

const tones: Readonly<Record<TrainStatus, Tone>> = {
  running: 'busy',
  waiting: 'attention',
  paused: 'attention',
  halted: 'bad',
  completed: 'good',
  incomplete: 'attention',
  aborted: 'bad',
};

const shownClusters = 12;

/**
 * Where a train stands and what it waits for, for the terminal and the Temporal UI alike; the first lines matter most.
 * @param options.all every cluster, and not those alone that are in progress or need a look
 */
export function viewOfTrain(train: Train, { all = false }: { readonly all?: boolean } = {}): ViewBlock[] {
  const { spec, fleet, progress } = train;
  const clusters = clustersOf(train);
  const head = [
    line(
      `Release train ${spec.name}: upgrade ${counted(clusters.length, `${fleet.system} cluster`)} to ${spec.to}`,
      'title',
    ),
    line(
      `${headline(train)} · ${clusters.filter(isOnTarget).length} of ${counted(clusters.length, 'cluster')} on ${spec.to}`,
      tones[progress.status],
    ),
  ];
  const isLeft = (c: ShownCluster): boolean => progress.endedAt !== undefined && !isOnTarget(c);
  const notable = clusters
    .filter((c) => urgencyOf(c) > 0 || isLeft(c))
    .sort((a, b) => urgencyOf(b) - urgencyOf(a));
  const listed = all ? clusters : notable.slice(0, shownClusters);
  const hidden = notable.length - listed.length;
  const blocks: ViewBlock[] = [
    { kind: 'lines', lines: head },
    { kind: 'lines', lines: waitsOf(train).flatMap(waitLines) },
    {
      kind: 'table',
      head: ['Wave', 'Clusters', 'Done', 'Status'],
      rows: spec.waves.map((wave) => {
        const members = clusters.filter((c) => c.wave === wave.name);
        const { text, tone, isUpcoming } = waveState(train, wave, members);
        const names = members.map((c) => c.name);
        const counts = [doneCount(members), ...otherCounts(members)].join(', ');
        const status = isUpcoming ? `${text} (${waveTerms(wave)})` : text;
        return { cells: [wave.name, some(names, 2), counts, status], tone };
      }),
    },
    {
      kind: 'table',
      head: ['Cluster', 'Wave', 'Status'],
      rows: listed.map((c) => {
        const { text, tone } = standingOf(train, c);
        return { cells: [c.name, c.wave, text], tone };
      }),
    },
    {
      kind: 'lines',
      lines:
        hidden > 0
          ? [
              line(`${hidden} more not shown. To list all clusters, run:`, 'quiet'),
              line(`  rollgate train status ${spec.name} --all`),
            ]
          : [],
    },
    {
      kind: 'lines',
      // A cluster that is refused may have had no run, whose status would tell it.
      lines: clusters.some((c) => c.status === 'refused')
        ? [
            line(
              'To see the failed checks and how to fix them, run the plan with the train and cluster files:',
            ),
            line('  rollgate plan -f …'),
          ]
        : [],
    },
    { kind: 'lines', lines: [...proof(train), ...outlook(train)] },
  ];
  return blocks.filter((block) => (block.kind === 'table' ? block.rows : block.lines).length > 0);
}

export const isOnTarget = ({ status }: ShownCluster): boolean => status === 'done' || status === 'already';

/** What needs a person is not left out for what goes well. */
function urgencyOf({ status, waits }: ShownCluster): number {
  if (status === 'failed' || status === 'refused' || waits?.phase === 'blocked') return 4;
  return isInProgress(status) ? (waits ? 3 : 2) : Number(status === 'skipped');
}

/** Those of the train, and that its runs wait for their window: else it could be waiting, and not say for what. */
export function waitsOf(train: Train): TrainWait[] {
  const { waits, endedAt } = train.progress;
  const closed = clustersOf(train).filter(
    (c) => c.status === 'running' && c.waits?.phase === 'waiting-for-window',
  );
  const [first] = closed;
  if (!first || endedAt !== undefined || waits.some((wait) => wait.kind === 'window')) return waits;
  return [
    ...waits,
    { kind: 'window', text: `${some(closed.map((c) => c.name))}: ${first.waits?.why ?? ''}` },
  ];
}

/** What a person is asked to approve. */
export function viewOfApproval(
  train: Train,
  { wave, hash, clusters }: NonNullable<TrainProgress['approval']>,
): ViewBlock[] {
  const { name, to, waves } = train.spec;
  const how = waves.filter((w) => w.name === wave).map((w) => waveTerms({ ...w, approval: false }));
  const title = `Wave ${wave} of train ${name}: ${[counted(clusters.length, 'cluster'), ...how].join(', ')}`;
  const rows = clusters.map((cluster) => {
    const { from = '?', risks = ['none'] } = progressIn(train, cluster).terms ?? {};
    return { cells: [cluster, `${from} → ${to}`, risks.join(', ')], tone: 'plain' as const };
  });
  return [
    { kind: 'lines', lines: [line(title, 'title'), line(`Plan hash: ${hash}`, 'quiet')] },
    { kind: 'table', head: ['Cluster', 'Versions', 'Risks'], rows },
  ];
}

export interface TrainEvent {
  readonly at: string;
  readonly kind: 'train' | 'request';
  readonly text: string;
}

/** What has happened and what people have asked for, the oldest first. */
export function eventsOf({ progress, requests }: Train): TrainEvent[] {
  const asked = requests.map(({ at, action, by, reason, accepted, what }): TrainEvent => ({
    at,
    kind: 'request',
    text: `${accepted ? 'Accepted' : 'Rejected'} ${action} request from ${by}${reason === '' ? '' : ` (${reason})`}: ${what}`,
  }));
  const happened = progress.events.map((event): TrainEvent => ({ ...event, kind: 'train' }));
  return [...asked, ...happened].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
}

export function headline({ spec, progress, wanted }: Train): string {
  const { status, wave, endedAt } = progress;
  if (endedAt !== undefined)
    return status === 'incomplete'
      ? 'Finished with skipped clusters'
      : status === 'aborted'
        ? `Aborted${wanted.aborted ? ` by ${wanted.aborted.by}${wanted.aborted.reason === '' ? '' : `: ${wanted.aborted.reason}`}` : ''}`
        : 'Completed';
  if (wanted.aborted) return `Abort requested by ${wanted.aborted.by}, waiting for runs in progress`;
  const number = spec.waves.findIndex((w) => w.name === wave) + 1;
  const where = number === 0 ? '' : ` in wave ${number} of ${spec.waves.length} (${wave ?? ''})`;
  return `${capitalized(status)}${where}`;
}

const briefWords: Readonly<Partial<Record<TrainWait['kind'], string>>> = {
  halt: 'an operator',
  pause: 'an operator',
  person: 'an operator',
  approval: 'approval',
  soak: 'the soak period to end',
  window: 'a maintenance window',
  metric: 'a metric',
  busy: 'another run',
};

/** One line for the first page of the Temporal UI. It has no text of users: Temporal refuses a summary of more than 400 bytes. */
export function briefOf(train: Train): string {
  const { status, wave, waits } = train.progress;
  const { clusters } = train.fleet;
  const done = clusters.filter((c) => ['done', 'already'].includes(progressIn(train, c.name).status)).length;
  const number = train.spec.waves.findIndex((w) => w.name === wave) + 1;
  const where = number === 0 ? '' : ` in wave ${number} of ${train.spec.waves.length}`;
  const [what] = waits.flatMap(({ kind }) => briefWords[kind] ?? []);
  return `${capitalized(status)}${where}, ${done} of ${counted(clusters.length, 'cluster')} upgraded${what === undefined ? '' : ` (waiting for ${what})`}`;
}

const waitWords: Readonly<Partial<Record<TrainWait['kind'], string>>> = {
  halt: 'Halted until an operator resumes the train',
  pause: 'Paused',
  approval: 'Action required',
  person: 'Action required',
  plans: 'Planning',
};

export function waitLines({ kind, text, commands = [] }: TrainWait): ViewLine[] {
  const tone = kind === 'halt' ? 'bad' : ['apart', 'plans'].includes(kind) ? 'plain' : 'attention';
  // The default label also covers kinds of wait that a later release adds.
  return [
    line(`${own(waitWords, kind) ?? 'Waiting'}: ${clipped(text, 1300)}`, tone),
    ...commands.map((command) => line(`  ${command}`)),
    ...(kind === 'window'
      ? [
          line(
            '  The train continues automatically. To change the schedule, run: rollgate train update -f …',
            'quiet',
          ),
        ]
      : []),
  ];
}

export const waveTally = (members: readonly ShownCluster[]): string =>
  [`${doneCount(members)} done`, ...otherCounts(members)].join(', ');

const doneCount = (members: readonly ShownCluster[]): string =>
  `${members.filter(isOnTarget).length} of ${members.length}`;

/** Counts the clusters that are neither done nor pending, for example `['2 in progress', '1 failed']`. */
export function otherCounts(members: readonly ShownCluster[]): string[] {
  const count = (...statuses: ClusterStatus[]): number =>
    members.filter((c) => statuses.includes(c.status)).length;
  return Object.entries({
    'in progress': count('starting', 'running'),
    failed: count('failed'),
    refused: count('refused'),
    skipped: count('skipped'),
  }).flatMap(([word, n]) => (n > 0 ? [`${n} ${word}`] : []));
}

/** How a wave is taken. */
export const waveTerms = ({
  atOnce,
  apart,
  approval,
  soak,
}: Pick<WaveSpec, 'atOnce' | 'approval' | 'soak'> & { readonly apart: readonly string[] }): string =>
  [
    ...(approval ? ['approval required'] : []),
    `${atOnce} at a time`,
    ...(apart.length > 0 && atOnce > 1 ? [`at most one per ${clipped(apart.join(' and per '))}`] : []),
    ...(soak > 0 ? [`${duration(soak)} soak period`] : []),
  ].join(', ');

export function waveState(
  { progress }: Train,
  wave: WaveSpec,
  members: readonly ShownCluster[],
): ViewLine & { readonly isUpcoming?: true } {
  const { begunAt, doneAt, soakedAt } = own(progress.waves, wave.name) ?? {};
  if (soakedAt !== undefined) return line('finished', 'good');
  if (doneAt !== undefined)
    return line(
      wave.soak > 0 && progress.endedAt === undefined ? `in soak period (${duration(wave.soak)})` : 'done',
      'busy',
    );
  if (progress.endedAt !== undefined)
    return line(begunAt === undefined ? 'not started' : 'not finished', 'quiet');
  if (progress.wave !== wave.name) {
    const text = members.every((c) => isFinished(c.status)) ? 'nothing to do' : 'not started';
    return { ...line(text, 'quiet'), isUpcoming: true };
  }
  if (progress.status === 'waiting' && progress.approval) return line('waiting for approval', 'attention');
  return line(
    progress.status === 'running' ? `in progress, ${wave.atOnce} at a time` : progress.status,
    tones[progress.status],
  );
}

/** One cluster in a few words. */
export function standingOf({ wanted }: Train, cluster: ShownCluster): ViewLine {
  const { name, status, why = '', waits, gapMs, lost, busySince } = cluster;
  switch (status) {
    case 'pending':
      return line(
        busySince === undefined ? 'not started' : 'waiting for a run that this train did not start',
        'quiet',
      );
    case 'starting':
      return line(why === '' ? 'starting' : `starting: ${why}`, 'busy');
    case 'running':
      return waits
        ? line(waits.why, waits.phase === 'blocked' ? 'bad' : 'attention')
        : line('upgrading', 'busy');
    case 'done':
      return line(
        `upgraded${lost === undefined ? '' : `, ${counted(lost, 'write')} lost`}${gapMs === undefined ? '' : `, longest write gap ${gapMs} ms`}`,
        'good',
      );
    case 'already':
      return line(clusterStatusLabels.already, 'good');
    case 'failed':
    case 'refused':
      return line(`${clusterStatusLabels[status]}: ${whyOf(name, cluster)}`, 'bad');
    case 'skipped': {
      const { by = '', reason = '' } = own(wanted.skipped, name) ?? {};
      return line(`skipped by ${by}: ${reason}`, 'attention');
    }
  }
}

/** What the probes of the runs that have ended say together; `undefined`: none has measured. */
export function writesOf(train: Train) {
  const measured = clustersOf(train).filter((c) => c.acknowledged !== undefined);
  const [worst] = measured.toSorted((a, b) => (b.gapMs ?? 0) - (a.gapMs ?? 0));
  // A retry wipes out the figures of its cluster, and must not hide a loss.
  const { lost = 0 } = train.progress;
  if (!worst && lost === 0) return undefined;
  const acknowledged = measured.reduce((all, c) => all + (c.acknowledged ?? 0), 0);
  return { runs: measured.length, acknowledged, lost, gapMs: worst?.gapMs ?? 0, gapOf: worst?.name ?? '' };
}

function proof(train: Train): ViewLine[] {
  const writes = writesOf(train);
  if (!writes) return [];
  const { runs, acknowledged, lost, gapMs, gapOf } = writes;
  const text = `Probe writes during ${counted(runs, 'upgrade')}: ${acknowledged} acknowledged, ${lost} lost; longest write gap ${gapMs} ms (${gapOf})`;
  return [line(text, lost > 0 ? 'bad' : 'plain')];
}

/** When it will end, and whether people hear of it. */
export function outlook({ progress: { forecast, outbox } }: Train): ViewLine[] {
  const stuck = outbox.find((m) => m.error !== undefined);
  return [
    ...(forecast ? [line(capitalized(forecast.text), forecast.late > 0 ? 'attention' : 'quiet')] : []),
    ...(stuck
      ? [line(`${counted(outbox.length, 'notification')} not delivered: ${stuck.error ?? ''}`, 'attention')]
      : []),
  ];
}
