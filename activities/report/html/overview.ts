import { capitalized, counted, formatCount, formatMs, plural } from '../../../core/format.js';
import { kindNamed } from '../../../core/kinds/registry.js';
import { stepName } from '../../../core/plan/step-name.js';
import { lostByGroup } from '../../../core/run/ledger.js';
import {
  failureLocation,
  formatGoal,
  formatClock,
  formatDuring,
  formatElapsed,
  formatSpan,
  type Period,
  whyNotMeasured,
} from '../format.js';
import { formatLossWindow } from '../kinds/major-upgrade/wording.js';
import type { MigrationSummary, Summary } from '../summary-schema.js';
import { bold } from '../blocks.js';
import { windowLines } from '../window-waits.js';
import { callout, type Content, html, type Markup, ms, time } from './markup.js';
import { describeWritePause } from '../../../core/kinds/in-place-upgrade/kind.js';
import { describeCoverage } from '../../../core/run/backup-coverage.js';

export const outcomeLabels: Readonly<Record<Summary['run']['outcome'], string>> = {
  completed: 'Completed',
  'rolled-back': 'Rolled back',
  aborted: 'Aborted',
  failed: 'Failed',
  running: 'In progress',
};

export const heading = (summary: Summary): Markup =>
  html`<header>
    <p class="kicker">rollgate · ${kindNamed(summary.run.kind)?.title}</p>
    <h1>${summary.run.cluster} <span class="versions">${summary.run.system} ${formatGoal(summary)}</span></h1>
    ${statusLines(summary)}
  </header>`;

export function statusLines(summary: Summary): Markup {
  const { run, asOf } = summary;
  return html`<p class="outcome o-${run.outcome}">
      <b>${outcomeLabels[run.outcome]}</b
      >${run.outcome === 'running' && html` <span>${summary.phase}${summary.direction === 'back' ? ', rolling back' : ''}</span>`}
    </p>
    <p class="meta">
      ${periodText(run, asOf)} · run <code>${run.id}</code> · plan
      <code>${summary.plan?.hash ?? 'none'}</code>
    </p>`;
}

export const periodText = (run: Period, asOf: string): Markup =>
  run.endedAt === undefined
    ? html`Started ${time(run.startedAt)}, last updated ${time(asOf)} UTC`
    : html`${formatSpan(run.startedAt, run.endedAt)} UTC`;

const linearizableLabels = { linearizable: 'yes', violated: 'no', unchecked: 'not checked' } as const;
const linearizableTones = { linearizable: 'good', violated: 'bad', unchecked: '' } as const;

export function figures(summary: Summary): Markup {
  const { writes, run, switchovers, migration, writePause } = summary;
  const gaps = switchovers.flatMap((s) => s.writeGapMs ?? []);
  const pauses = switchovers.flatMap((s) => s.clientsWaitedMs ?? []);
  return keyFigures([
    writes && probeTiles(writes),
    pauses.length > 0 && tile('Client pause at the proxy', ms(Math.max(...pauses)), 'upper bound'),
    !writes && tile('Writes', '—', whyNotMeasured(summary.measurement)),
    !writes && gaps.length > 0 && tile('Switchover write gap', ms(Math.max(...gaps)), ''),
    migration && migrationTiles(migration, writes?.longestGapMs),
    writePause &&
      tile(
        'Cutover write pause',
        ms(writePause.measuredMs ?? null),
        describeWritePause({ ...writePause, measuredMs: undefined }),
      ),
    durationTile(run, summary.asOf),
  ]);
}

export const keyFigures = (tiles: Content, label = 'Key figures'): Markup =>
  html`<section class="figures" aria-label="${label}">${tiles}</section>`;

export const durationTile = ({ startedAt, endedAt }: Period, asOf: string, finalNote = ''): Markup =>
  tile('Duration', formatElapsed(startedAt, endedAt ?? asOf), endedAt === undefined ? 'so far' : finalNote);

export const lostTile = (lost: number, note: string): Markup =>
  tile('Lost writes', formatCount(lost), lost === 0 ? note : 'see above', lost === 0 ? 'good' : 'bad');

function probeTiles(writes: NonNullable<Summary['writes']>): Content {
  const { groups, linearizability } = writes;
  const origin = `from ${counted(writes.writers, 'probe writer')}${groups ? ` on ${groups.length} shards` : ''}`;
  const gapTile = (name: string, gapMs: number | null, step: string | null, group?: string): Markup =>
    tile(name, ms(gapMs), gapMs === null ? '' : formatDuring(step, group));
  return [
    tile('Acknowledged writes', formatCount(writes.acknowledged), origin),
    lostTile(writes.lost, 'checked after the run'),
    linearizability &&
      tile(
        'Linearizable',
        linearizableLabels[linearizability.verdict],
        counted(linearizability.operations, 'operation'),
        linearizableTones[linearizability.verdict],
      ),
    gapTile('Longest write gap', writes.longestGapMs, writes.longestGapDuring, writes.longestGapGroup),
    gapTile('Slowest probe write', writes.longestWaitMs, writes.longestWaitDuring, writes.longestWaitGroup),
  ];
}

function migrationTiles(
  { cuts, switches }: MigrationSummary,
  longestGapMs: number | null | undefined,
): Content {
  const rows = cuts.reduce((n, c) => n + c.rows, 0);
  const mismatches = cuts.reduce((n, c) => n + c.mismatches, 0);
  const gaps = switches.map((s) => s.measuredGapMs ?? s.writeGapMs).filter((g) => g !== undefined);
  const validations = counted(cuts.length, 'validation');
  const compared =
    mismatches === 0
      ? tile('Rows compared', formatCount(rows), `no differences in ${validations}`, 'good')
      : tile(
          'Rows that differ',
          formatCount(mismatches),
          `out of ${formatCount(rows)} compared in ${validations}`,
          'bad',
        );
  const gapMs = Math.max(...gaps);
  const gapNote = gaps.length === 1 ? '' : `longest of ${gaps.length}, including any rollbacks`;
  return [
    cuts.length > 0 && compared,
    // The longest gap of the run already has a tile.
    gaps.length > 0 && gapMs !== longestGapMs && tile('Cutover write gap', ms(gapMs), gapNote),
  ];
}

/** `tone` is the CSS class `good` or `bad`, or empty. */
export function tile(name: string, value: string, note: string, tone = ''): Markup {
  return html`<div class="tile ${tone}">
    <p class="name">${name}</p>
    <p class="value">${value}</p>
    ${note !== '' && html`<p class="note">${note}</p>`}
  </div>`;
}

export function violationAlarm({ writes }: Summary): Markup | undefined {
  const checked = writes?.linearizability;
  if (checked?.verdict !== 'violated') return undefined;
  return callout(
    'alarm',
    'The history of writes and reads is not linearizable',
    `The results of the ${formatCount(checked.operations)} probe operations are inconsistent: at least one read returned a stale value or a value that was never written. Preserve all data directories and the probe journals for analysis.`,
    checked.reason,
  );
}

export function lossAlarm({ writes, migration }: Summary): Markup | undefined {
  if (!writes || writes.lost === 0) return undefined;
  const { lostBetween } = writes;
  const window = migration && formatLossWindow(migration);
  return callout(
    'alarm',
    `${counted(writes.lost, 'acknowledged write was', 'acknowledged writes were')} lost`,
    writes.groups && bold(`${lostByGroup(writes.groups)}.`),
    `The cluster acknowledged ${plural(writes.lost, 'a probe write', 'probe writes')} that it no longer contains. Preserve all data directories for analysis.`,
    lostBetween &&
      html`The lost data was acknowledged between ${time(lostBetween.from)} and ${time(lostBetween.to)} UTC.`,
    window && `${window}.`,
    writes.lostKeys.length > 0 && `Lost keys (up to 20): ${writes.lostKeys.slice(0, 20).join(', ')}`,
  );
}

export function stallAlarm({ stall }: Summary): Markup | undefined {
  if (!stall) return undefined;
  const causes = stall.causes.flatMap((c) => [
    html`<b>${c.code}</b>: ${c.message}`,
    html`<b>Fix:</b> ${c.remedy}`,
  ]);
  return callout(
    'alarm',
    'Writes are blocked',
    html`Since ${time(stall.since)} UTC: ${stall.what}.`,
    ...causes,
  );
}

export function failureBox({ failure }: Summary): Markup | undefined {
  if (!failure) return undefined;
  const location = failureLocation(failure);
  return html`<section class="failure-box">
    <h2>${failure.code}</h2>
    <p>${failure.message}</p>
    <p><b>Fix:</b> ${failure.remedy}</p>
    <p class="meta">${location !== '' && `${location}, `}${formatClock(failure.at)} UTC</p>
  </section>`;
}

/**
 * Shows the failure that triggered an automatic rollback. {@link failureBox} shows a failure of the rollback
 * itself.
 */
export function causeBox({ cause }: Summary): Markup | undefined {
  if (!cause) return undefined;
  const location = failureLocation(cause);
  return html`<section class="notice">
    <h2>Automatic rollback triggered by ${cause.code}</h2>
    <p>${cause.message}</p>
    <p><b>Before you try again:</b> ${cause.remedy}</p>
    <p class="meta">${location !== '' && `${location}, `}${formatClock(cause.at)} UTC</p>
  </section>`;
}

const rollbackNotes: Readonly<Partial<Record<string, string>>> = {
  'take-out': 'This step can be rolled back by removing the node from the cluster.',
  'cut-back':
    'This step can be rolled back by switching back to the original copy of the data, which is kept up to date.',
  restore: 'This step can be rolled back only by restoring a backup.',
  none: 'This step cannot be rolled back.',
};

/** @param stage A link to the waiting stage, for use at the top of a pipeline report. */
export function waitingBox({ waiting, plan }: Summary, stage?: Markup): Markup | undefined {
  if (!waiting) return undefined;
  // A repeated step gets a numeric suffix, as in `cutover/2`.
  const step = plan?.steps.find((s) => s.id === waiting.step || waiting.step.startsWith(`${s.id}/`));
  const rollbackNote = rollbackNotes[step?.reversibility ?? ''];
  return html`<section class="notice">
    <h2>Waiting for approval${stage && html` in ${stage}`}</h2>
    <p>
      <b>${waiting.title}</b> (<code>${stepName(waiting.step)}</code>) requires approval of plan
      <code>${plan?.hash ?? ''}</code> by ${time(waiting.expiresAt)} UTC. If the step is not approved in time,
      it is treated as rejected.
    </p>
    ${rollbackNote !== undefined && html`<p>${rollbackNote}</p>`}
  </section>`;
}

export function windowsBox(summary: Summary): Markup | undefined {
  const lines = windowLines(summary);
  if (lines.length === 0) return undefined;
  const title = `${summary.waitingForWindow ? 'Waiting' : 'Waited'} for a maintenance window`;
  return callout('notice', title, ...lines);
}

export function unobservedBox({ writes }: Summary): Markup | undefined {
  if (!writes || writes.unobserved.length === 0) return undefined;
  const periods = writes.unobserved.map(
    (gap) => `${formatMs(gap.ms)} starting at ${formatClock(gap.from)} UTC ${formatDuring(gap.during)}`,
  );
  const text = `The write probe was not running for ${periods.join('; ')}. This report does not include write gaps that occurred while the probe was stopped.`;
  return callout('notice', 'Measurements are incomplete', text);
}

export function followUpsBox({ followUps = [] }: Summary): Markup | undefined {
  const tasks = followUps.map(({ what, command }) => html`${what}: <code>${command}</code>`);
  return tasks.length === 0 ? undefined : callout('notice', 'To do', ...tasks);
}

export const backupsBox = ({ backupCoverage }: Summary): Markup | undefined =>
  backupCoverage && callout('notice', 'Backups', ...describeCoverage(backupCoverage));

export const unverifiedBox = ({ unverified }: Summary): Markup | undefined =>
  unverified && callout('notice', 'Not verified', ...unverified.map(capitalized));
