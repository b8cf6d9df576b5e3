import { line, type Tone, type ViewBlock, type ViewLine } from '../run/view-block.js';
import { duration } from '../text.js';
import type { WaveSpec } from './spec.js';
import type { ClusterProgress, ClusterStatus, Train, TrainStatus, TrainWait } from './state.js';
import { isFinished, isInProgress, own, progressIn, statusOf } from './state.js';
import { counted } from './words.js';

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
  ...{ running: 'busy', waiting: 'attention', paused: 'attention', halted: 'bad' },
  ...{ completed: 'good', incomplete: 'attention', aborted: 'bad' },
};

const shownClusters = 12;

/** Where a train stands and what it waits for, for the terminal and the Temporal UI alike; the first lines matter most. */
export function viewOfTrain(train: Train): ViewBlock[] {
  const { spec, fleet, progress } = train;
  const clusters = clustersOf(train);
  const there = clusters.filter((c) => c.status === 'done' || c.status === 'already').length;
  const head = [
    line(`Train ${spec.name}: ${fleet.system} to ${spec.to}`, 'title'),
    line(
      `${headline(train)} · ${there} of ${counted(clusters.length, 'cluster')} on ${spec.to}`,
      tones[progress.status],
    ),
  ];
  const notable = clusters.filter(
    (c) => isInProgress(c.status) || ['failed', 'refused', 'skipped'].includes(c.status),
  );
  const ranked = notable.toSorted((a, b) => Number(a.status === 'skipped') - Number(b.status === 'skipped'));
  const blocks: ViewBlock[] = [
    { kind: 'lines', lines: head },
    { kind: 'lines', lines: progress.waits.flatMap(waitLines) },
    {
      kind: 'table',
      head: ['wave', 'clusters', 'state'],
      rows: spec.waves.map((wave) =>
        waveRow(
          train,
          wave,
          clusters.filter((c) => c.wave === wave.name),
        ),
      ),
    },
    {
      kind: 'table',
      head: ['cluster', 'wave', 'state'],
      rows: ranked.slice(0, shownClusters).map((c) => {
        const { text, tone } = standingOf(train, c);
        return { cells: [c.name, c.wave, text], tone };
      }),
    },
    { kind: 'lines', lines: footer(train, clusters, notable.length - shownClusters) },
  ];
  return blocks.filter((block) => (block.kind === 'table' ? block.rows : block.lines).length > 0);
}

function headline({ spec, progress, wanted }: Train): string {
  const { status, wave, endedAt } = progress;
  if (endedAt !== undefined)
    return status === 'incomplete'
      ? 'Ended without some clusters'
      : status === 'aborted'
        ? 'Aborted'
        : 'Completed';
  if (wanted.aborted) return `Aborted by ${wanted.aborted.by}, ends after the runs in progress`;
  const number = spec.waves.findIndex((w) => w.name === wave) + 1;
  const where = number === 0 ? '' : ` in wave ${number} of ${spec.waves.length} (${wave ?? ''})`;
  return `${status.charAt(0).toUpperCase()}${status.slice(1)}${where}`;
}

const waitWords: Readonly<Record<TrainWait['kind'], string>> = {
  ...{
    halt: 'Halted until a person resumes it',
    pause: 'Paused',
    approval: 'Waits for a person',
    person: 'Waits for a person',
  },
  ...{
    soak: 'Waits',
    window: 'Waits for the window',
    metric: 'Waits',
    busy: 'Waits',
    apart: 'Waits',
    unknown: 'Waits',
    plans: 'Plans',
  },
};

function waitLines({ kind, text, commands = [] }: TrainWait): ViewLine[] {
  const tone = kind === 'halt' ? 'bad' : ['apart', 'plans'].includes(kind) ? 'plain' : 'attention';
  // A later release may wait for what this one has no word for.
  return [
    line(`${own(waitWords, kind) ?? 'Waits'}: ${text}`, tone),
    ...commands.map((command) => line(`  ${command}`)),
  ];
}

function waveRow(
  train: Train,
  wave: WaveSpec,
  members: readonly ShownCluster[],
): { cells: string[]; tone: Tone } {
  const count = (...statuses: ClusterStatus[]): number =>
    members.filter((c) => statuses.includes(c.status)).length;
  const parts = [
    `${count('done', 'already')} of ${members.length} done`,
    ...Object.entries({
      'in progress': count('starting', 'running'),
      failed: count('failed'),
      refused: count('refused'),
      skipped: count('skipped'),
    }).flatMap(([word, n]) => (n > 0 ? [`${n} ${word}`] : [])),
  ];
  const { text, tone } = waveState(train, wave, members);
  return { cells: [wave.name, parts.join(', '), text], tone };
}

export function waveState({ progress }: Train, wave: WaveSpec, members: readonly ShownCluster[]): ViewLine {
  const { begunAt, doneAt, soakedAt } = own(progress.waves, wave.name) ?? {};
  if (soakedAt !== undefined) return line('over', 'good');
  if (doneAt !== undefined)
    return line(
      wave.soak > 0 && progress.endedAt === undefined ? `soaks for ${duration(wave.soak)}` : 'done',
      'busy',
    );
  if (progress.endedAt !== undefined)
    return line(begunAt === undefined ? 'not begun' : 'not finished', 'quiet');
  if (progress.wave !== wave.name) {
    const terms = [
      `${wave.atOnce} at a time`,
      ...(wave.approval ? ['after an approval'] : []),
      ...(wave.soak > 0 ? [`then ${duration(wave.soak)} of soak`] : []),
    ];
    return line(
      `${members.every((c) => isFinished(c.status)) ? 'nothing to do' : 'later'}: ${terms.join(', ')}`,
      'quiet',
    );
  }
  if (progress.status !== 'running' && progress.approval) return line('waits for an approval', 'attention');
  return line(
    progress.status === 'running' ? `in progress, ${wave.atOnce} at a time` : progress.status,
    tones[progress.status],
  );
}

/** One cluster in a few words. */
export function standingOf({ wanted }: Train, cluster: ShownCluster): ViewLine {
  const { name, status, why = '', waits, gapMs, lost, busy } = cluster;
  switch (status) {
    case 'pending':
      return line(busy ? "waits for the end of somebody else's run" : 'not begun', 'quiet');
    case 'starting':
      return line(why === '' ? 'starting' : `starting: ${why}`, 'busy');
    case 'running':
      return waits
        ? line(waits.why, waits.phase === 'blocked' ? 'bad' : 'attention')
        : line('upgrading', 'busy');
    case 'done':
      return line(
        `upgraded${lost === undefined ? '' : `, ${lost} writes lost`}${gapMs === undefined ? '' : `, longest write gap ${gapMs} ms`}`,
        'good',
      );
    case 'already':
      return line('was on the target already', 'good');
    case 'failed':
    case 'refused':
      return line(`${status}: ${why}`, 'bad');
    case 'skipped': {
      const { by = '', reason = '' } = own(wanted.skipped, name) ?? {};
      return line(`skipped by ${by}: ${reason}`, 'attention');
    }
  }
}

function footer({ progress }: Train, clusters: readonly ShownCluster[], hidden: number): ViewLine[] {
  const measured = clusters.filter((c) => c.acknowledged !== undefined);
  const sum = (of: (c: ShownCluster) => number | undefined): number =>
    measured.reduce((all, c) => all + (of(c) ?? 0), 0);
  const worst = measured.reduce<ShownCluster | undefined>(
    (a, c) => ((c.gapMs ?? 0) > (a?.gapMs ?? -1) ? c : a),
    undefined,
  );
  const lost = progress.lost ?? 0;
  const { forecast, outbox } = progress;
  const stuck = outbox.find((m) => m.error !== undefined);
  return [
    ...(hidden > 0 ? [line(`and ${hidden} more`, 'quiet')] : []),
    ...(worst
      ? [
          line(
            `Test writes of ${counted(measured.length, 'run')}: ${sum((c) => c.acknowledged)} acknowledged, ${lost} lost; longest gap ${worst.gapMs ?? 0} ms (${worst.name})`,
            lost > 0 ? 'bad' : 'plain',
          ),
        ]
      : []),
    ...(forecast
      ? [
          line(
            `${forecast.text.charAt(0).toUpperCase()}${forecast.text.slice(1)}`,
            forecast.late > 0 ? 'attention' : 'quiet',
          ),
        ]
      : []),
    ...(stuck
      ? [line(`${counted(outbox.length, 'message')} not delivered: ${stuck.error ?? ''}`, 'attention')]
      : []),
  ];
}
