import type { RunState } from '../../../core/index.js';
import type { Tone, ViewLine } from '../../../core/run/view-block.js';
import { type Train, type TrainStatus, whyOf } from '../../../core/train/state.js';
import {
  clustersOf,
  headline,
  isOnTarget,
  otherCounts,
  outlook,
  type ShownCluster,
  standingOf,
  waitLines,
  waitsOf,
  waveState,
  waveTally,
  waveTerms,
  writesOf,
} from '../../../core/train/view.js';
import { clusterStatusLabels, some } from '../../../core/train/words.js';
import { counted, formatCount, formatMs } from '../../../core/format.js';
import { msBetween } from '../../format.js';
import { span, tile } from '../head.js';
import { html, type Markup, table, time, wrapping } from '../markup.js';
import { page } from '../page.js';
import { trainTimeline } from './timeline.js';

const moods: Readonly<Record<TrainStatus, string>> = {
  running: 'running',
  waiting: 'rolled-back',
  paused: 'rolled-back',
  halted: 'failed',
  completed: 'completed',
  incomplete: 'rolled-back',
  aborted: 'aborted',
};

/**
 * `report.html` of a release train.
 * @param asOf when the state was asked for, ISO 8601
 * @param faults what was done to the workers on purpose
 */
export function renderTrainHtml(train: Train, asOf: string, faults: RunState['faults'] = []): string {
  const { spec, fleet, progress, startedAt } = train;
  const clusters = clustersOf(train);
  const body = html`<header>
      <p class="kicker">rollgate · release train</p>
      <h1>
        ${spec.name}
        <span class="versions">${counted(clusters.length, `${fleet.system} cluster`)} to ${spec.to}</span>
      </h1>
      <p class="outcome o-${moods[progress.status]}"><b>${headline(train)}</b></p>
      <p class="meta">
        ${span({ startedAt, endedAt: progress.endedAt }, asOf)} · train <code>${train.id}</code>
      </p>
    </header>
    ${lossAlarm(train, clusters)} ${waitsBox(train)} ${figures(train, clusters, asOf)}
    ${trainTimeline(train, clusters, asOf, faults)} ${wavesSection(train, clusters)}
    ${clustersSection(train, clusters)} ${requestsSection(train)} ${eventsSection(train, faults)}`;
  return page(
    `${spec.name}: ${progress.status} – rollgate`,
    asOf,
    body,
    'train',
    `rollgate train status ${spec.name} -o json`,
  );
}

function lossAlarm({ progress: { lost = 0 } }: Train, clusters: readonly ShownCluster[]): Markup | false {
  const losers = clusters.filter((c) => (c.lost ?? 0) > 0).map((c) => c.name);
  const where =
    losers.length > 0
      ? `Writes were lost on ${some(losers, 9)}`
      : 'Writes were lost in an earlier run on a cluster that has since been retried';
  return (
    lost > 0 &&
    html`<section class="alarm" role="alert">
      <h2>${counted(lost, 'acknowledged write')} lost</h2>
      <p>
        ${where}. Preserve all data directories for analysis. The report of each affected run lists the lost
        writes.
      </p>
    </section>`
  );
}

const paragraph = ({ text }: ViewLine): Markup =>
  text.startsWith(' ') ? html`<p><code>${text.trim()}</code></p>` : html`<p>${text}</p>`;

function waitsBox(train: Train): Markup | false {
  const lines = [...waitsOf(train).flatMap(waitLines), ...outlook(train)];
  const look =
    train.progress.status === 'halted'
      ? 'failure-box'
      : lines.some((l) => l.tone === 'attention') && 'notice';
  return (
    lines.length > 0 &&
    html`<section class="${look}">
      <h2>Current status</h2>
      ${lines.map(paragraph)}
    </section>`
  );
}

function figures(train: Train, clusters: readonly ShownCluster[], asOf: string): Markup {
  const { spec, progress, startedAt } = train;
  const writes = writesOf(train);
  const there = clusters.filter(isOnTarget).length;
  const behind = otherCounts(clusters).join(', ');
  const measured = writes
    ? [
        tile(
          'Acknowledged writes',
          formatCount(writes.acknowledged),
          `probe writes in ${counted(writes.runs, 'run')} (latest run per cluster)`,
        ),
        tile(
          'Lost writes',
          formatCount(writes.lost),
          'verified at the end of each run',
          writes.lost === 0 ? 'good' : 'bad',
        ),
        tile('Longest write gap', formatMs(writes.gapMs), writes.gapOf),
      ]
    : tile('Writes', '—', 'not measured: no run with a write probe has finished');
  return html`<section class="figures" aria-label="Key figures">
    ${tile(`Clusters on ${spec.to}`, `${there} of ${clusters.length}`, behind, there === clusters.length ? 'good' : '')}
    ${measured}
    ${tile('Duration', formatDays(msBetween(startedAt, progress.endedAt ?? asOf)), progress.endedAt === undefined ? 'so far' : '')}
  </section>`;
}

const dayMs = 86_400_000;
const formatDays = (ms: number): string =>
  ms < dayMs ? formatMs(ms) : `${Math.floor(ms / dayMs)} d ${Math.floor((ms % dayMs) / 3_600_000)} h`;

const cells = (...texts: (string | Markup | undefined)[]): Markup[] => texts.map((text) => html`${text}`);
const timeOf = (iso: string | undefined): Markup | undefined => (iso === undefined ? undefined : time(iso));

function wavesSection(train: Train, clusters: readonly ShownCluster[]): Markup {
  const waves = new Map(Object.entries(train.progress.waves));
  const rows = train.spec.waves.map((wave) => {
    const members = clusters.filter((c) => c.wave === wave.name);
    const { begunAt, doneAt } = waves.get(wave.name) ?? {};
    const state = waveState(train, wave, members).text;
    return cells(wave.name, state, waveTally(members), waveTerms(wave), timeOf(begunAt), timeOf(doneAt));
  });
  return html`<section>
    <h2>Waves</h2>
    ${table(['Wave', 'Status', 'Clusters', wrapping('Settings'), 'Started', 'Finished'], rows)}
  </section>`;
}

const chips: Readonly<Record<Tone, string>> = {
  good: 'completed',
  busy: 'running',
  bad: 'failed',
  attention: 'rolled-back',
  quiet: 'not-started',
  plain: 'not-started',
  title: 'not-started',
};

/** The explanation that follows a cluster's status label, if the label needs one. */
function statusDetail(train: Train, cluster: ShownCluster): string {
  const { name, status, why, waits, busySince } = cluster;
  if (status === 'failed' || status === 'refused') return whyOf(name, cluster);
  if (status === 'skipped' || (status === 'pending' && busySince !== undefined))
    return standingOf(train, cluster).text;
  return waits?.why ?? why ?? '';
}

function clusterRow(train: Train, cluster: ShownCluster): Markup[] {
  const { name, wave, status, attempt = 1, startedAt, tookMs, acknowledged, lost, gapMs, runId } = cluster;
  const { tone } = standingOf(train, cluster);
  const why = [statusDetail(train, cluster), attempt > 1 ? `attempt ${attempt}` : '']
    .filter((part) => part !== '')
    .join('; ');
  const figure = (n: number | undefined, as: (n: number) => string) => (n === undefined ? '' : as(n));
  return cells(
    name,
    wave,
    html`<span class="chip e-${chips[tone]}">${clusterStatusLabels[status]}</span> ${why}`,
    timeOf(startedAt),
    figure(tookMs, formatMs),
    figure(acknowledged, formatCount),
    figure(lost, formatCount),
    figure(gapMs, formatMs),
    runId && html`<code title="rollgate report ${name} --run-id ${runId}">${runId.slice(-8)}</code>`,
  );
}

/** With more clusters each wave is folded, unless something in it needs a look. */
const mostUnfolded = 30;

function clustersSection(train: Train, clusters: readonly ShownCluster[]): Markup {
  const head = [
    'Cluster',
    'Wave',
    wrapping('Status'),
    'Started',
    'Duration',
    'Acknowledged',
    'Lost',
    'Longest write gap',
    'Run',
  ];
  const tableOf = (of: readonly ShownCluster[]): Markup =>
    table(
      head,
      of.map((c) => clusterRow(train, c)),
    );
  const notable = clusters.filter((c) => !isOnTarget(c) && c.status !== 'pending');
  const folded = (): Markup[] => [
    ...(notable.length === 0
      ? []
      : [
          html`<details open>
            <summary>In progress, failed, refused or skipped: ${notable.length}</summary>
            ${tableOf(notable)}
          </details>`,
        ]),
    ...train.spec.waves.map(({ name }) => {
      const members = clusters.filter((c) => c.wave === name);
      return html`<details>
        <summary>${name}: ${waveTally(members)}</summary>
        ${tableOf(members)}
      </details>`;
    }),
  ];
  return html`<section>
    <h2>Clusters</h2>
    ${clusters.length > mostUnfolded ? folded() : tableOf(clusters)}
    <p class="meta">For a detailed report on one cluster, run <code>rollgate report CLUSTER</code>.</p>
  </section>`;
}

function requestsSection({ requests }: Train): Markup | false {
  const rows = requests.map((r) =>
    cells(time(r.at), r.by, r.action, r.reason, `${r.accepted ? '' : 'rejected: '}${r.what}`),
  );
  return (
    rows.length > 0 &&
    html`<section>
      <h2>Operator requests</h2>
      ${table(['Time', 'Requested by', 'Request', wrapping('Reason'), wrapping('Result')], rows)}
    </section>`
  );
}

function eventsSection({ progress }: Train, faults: RunState['faults']): Markup | false {
  const events = [
    ...progress.events,
    ...faults.map((f) => ({ at: f.at, text: `${f.kind} during ${f.during}` })),
  ];
  const rows = events
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .map(({ at, text }) => cells(time(at), text));
  return (
    rows.length > 0 &&
    html`<section>
      <details ${rows.length <= 40 && 'open'}>
        <summary>Recent events (${rows.length})</summary>
        ${table(['Time', wrapping('Event')], rows)}
      </details>
    </section>`
  );
}
