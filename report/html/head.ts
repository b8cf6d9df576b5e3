import { kindNamed } from '../../core/kinds/registry.js';
import { stepName } from '../../core/plan/step-name.js';
import { lostByGroup } from '../../core/run/ledger.js';
import { counted, formatCount, formatMs } from '../../core/format.js';
import { formatAim, formatClock, formatDuring, formatSpan, msBetween, whyNotMeasured } from '../format.js';
import { formatLossWindow } from '../migration-text.js';
import type { Summary } from '../summary-schema.js';
import { windowLines } from '../window-waits.js';
import { html, join, type Markup, ms, time } from './markup.js';

export const outcomeWords: Readonly<Record<Summary['run']['outcome'], string>> = {
  completed: 'Completed',
  'rolled-back': 'Rolled back',
  aborted: 'Aborted',
  failed: 'Failed',
  running: 'In progress',
};

/** What stands above everything that is reported of a run. */
export const heading = (summary: Summary): Markup =>
  html`<header>
    <p class="kicker">rollgate · ${kindNamed(summary.run.kind)?.title}</p>
    <h1>${summary.run.cluster} <span class="versions">${summary.run.system} ${formatAim(summary)}</span></h1>
    ${howItEnded(summary)}
  </header>`;

/** How it ended or where it is, when it was, and which run and plan. */
export function howItEnded(summary: Summary): Markup {
  const { run, asOf } = summary;
  return html`<p class="outcome o-${run.outcome}">
      <b>${outcomeWords[run.outcome]}</b
      >${run.outcome === 'running' && html` <span>${summary.phase}${summary.direction === 'back' ? ', rolling back' : ''}</span>`}
    </p>
    <p class="meta">
      ${span(run, asOf)} · run <code>${run.id}</code> · plan <code>${summary.plan?.hash ?? 'none'}</code>
    </p>`;
}

/** From when to when, or since when. */
export const span = (run: { readonly startedAt: string; readonly endedAt?: string }, asOf: string): Markup =>
  run.endedAt === undefined
    ? html`Started ${time(run.startedAt)}, last updated ${time(asOf)} UTC`
    : html`${formatSpan(run.startedAt, run.endedAt)} UTC`;

const linearizableWord = { linearizable: 'yes', violated: 'no', unchecked: 'not checked' } as const;
const linearizableMood = { linearizable: 'good', violated: 'bad', unchecked: '' } as const;

export function figures(summary: Summary): Markup {
  const { writes, run, switchovers, migration } = summary;
  const gap = switchovers.map((h) => h.writeGapMs).filter((ms) => ms !== undefined);
  const held = switchovers.flatMap((h) => h.clientsWaitedMs ?? []);
  const tiles: (Markup | undefined)[] = [
    writes &&
      tile(
        'Acknowledged writes',
        formatCount(writes.acknowledged),
        `from ${counted(writes.writers, 'probe writer')}${writes.groups ? ` on ${writes.groups.length} shards` : ''}`,
      ),
    writes &&
      tile(
        'Lost writes',
        formatCount(writes.lost),
        writes.lost === 0 ? 'checked after the run' : 'see above',
        writes.lost === 0 ? 'good' : 'bad',
      ),
    writes?.linearizability &&
      tile(
        'Linearizable',
        linearizableWord[writes.linearizability.verdict],
        `${formatCount(writes.linearizability.operations)} operations`,
        linearizableMood[writes.linearizability.verdict],
      ),
    writes &&
      tile(
        'Longest write gap',
        ms(writes.longestGapMs),
        writes.longestGapMs === null ? '' : formatDuring(writes.longestGapDuring, writes.longestGapGroup),
      ),
    writes &&
      tile(
        'Slowest probe write',
        ms(writes.longestWaitMs),
        writes.longestWaitMs === null ? '' : formatDuring(writes.longestWaitDuring, writes.longestWaitGroup),
      ),
    held.length > 0 && tile('Client pause at the proxy', ms(Math.max(...held)), 'upper bound'),
    !writes && tile('Writes', '—', whyNotMeasured(summary.measurement)),
    !writes && gap.length > 0 ? tile('Switchover write gap', ms(Math.max(...gap)), '') : undefined,
    ...(migration ? migrationTiles(migration, writes?.longestGapMs) : []),
    tile(
      'Duration',
      formatMs(msBetween(run.startedAt, run.endedAt ?? summary.asOf)),
      run.endedAt === undefined ? 'so far' : '',
    ),
  ].map((t) => (t === false ? undefined : t));
  return html`<section class="figures" aria-label="Key figures">
    ${tiles.filter((t) => t !== undefined)}
  </section>`;
}

/** Whether both copies were the same wherever they were compared, and the dearest move of the writes. */
function migrationTiles(
  { cuts, switches }: NonNullable<Summary['migration']>,
  longestGapMs: number | null | undefined,
): Markup[] {
  const rows = cuts.reduce((n, c) => n + c.rows, 0);
  const differ = cuts.reduce((n, c) => n + c.mismatches, 0);
  const gaps = switches.map((s) => s.measuredGapMs ?? s.writeGapMs).filter((g) => g !== undefined);
  const at = counted(cuts.length, 'validation');
  const compared =
    differ === 0
      ? tile('Rows compared', formatCount(rows), `no differences in ${at}`, 'good')
      : tile('Rows that differ', formatCount(differ), `out of ${formatCount(rows)} compared in ${at}`, 'bad');
  return [
    ...(cuts.length === 0 ? [] : [compared]),
    // The longest gap of all has a tile of its own, which says in which step it was.
    ...(gaps.length === 0 || Math.max(...gaps) === longestGapMs
      ? []
      : [
          tile(
            'Cutover write gap',
            ms(Math.max(...gaps)),
            gaps.length === 1 ? '' : `longest of ${gaps.length}, including any rollbacks`,
          ),
        ]),
  ];
}

/** A figure with its name and a note below it. */
export function tile(name: string, value: string, note: string, mood = ''): Markup {
  return html`<div class="tile ${mood}">
    <p class="name">${name}</p>
    <p class="value">${value}</p>
    ${note !== '' && html`<p class="note">${note}</p>`}
  </div>`;
}

export function violationAlarm({ writes }: Summary): Markup | undefined {
  const checked = writes?.linearizability;
  if (checked?.verdict !== 'violated') return undefined;
  return html`<section class="alarm" role="alert">
    <h2>The history of writes and reads is not linearizable</h2>
    <p>
      The results of the ${formatCount(checked.operations)} probe operations are inconsistent: at least one
      read returned a stale value or a value that was never written. Preserve all data directories and the
      probe journals for analysis.
    </p>
    ${checked.reason !== undefined && html`<p>${checked.reason}</p>`}
  </section>`;
}

export function lossAlarm({ writes, migration }: Summary): Markup | undefined {
  if (!writes || writes.lost === 0) return undefined;
  const { lostBetween } = writes;
  const window = migration && formatLossWindow(migration);
  return html`<section class="alarm" role="alert">
    <h2>${formatCount(writes.lost)} acknowledged ${writes.lost === 1 ? 'write was' : 'writes were'} lost</h2>
    ${writes.groups && html`<p><b>${lostByGroup(writes.groups)}.</b></p>`}
    <p>
      The cluster acknowledged ${writes.lost === 1 ? 'a probe write' : 'probe writes'} that it no longer
      contains. Preserve all data directories for analysis.
    </p>
    ${lostBetween && html`<p>The lost data was acknowledged between ${time(lostBetween.from)} and ${time(lostBetween.to)} UTC.</p>`}
    ${window !== undefined && html`<p>${window}.</p>`}
    ${writes.lostKeys.length > 0 && html`<p>Lost keys (up to 20): ${writes.lostKeys.slice(0, 20).join(', ')}</p>`}
  </section>`;
}

export function stallAlarm({ stall }: Summary): Markup | undefined {
  if (!stall) return undefined;
  return html`<section class="alarm" role="alert">
    <h2>Writes are blocked</h2>
    <p>Since ${time(stall.since)} UTC: ${stall.what}.</p>
    ${stall.causes.map(
      ({ code, message, remedy }) =>
        html`<p><b>${code}</b>: ${message}</p>
          <p><b>Fix:</b> ${remedy}</p>`,
    )}
  </section>`;
}

export function failureBox({ failure }: Summary): Markup | undefined {
  if (!failure) return undefined;
  const where = [failure.step && stepName(failure.step), failure.node]
    .filter((t) => t !== undefined)
    .join(', ');
  return html`<section class="failure-box">
    <h2>${failure.code}</h2>
    <p>${failure.message}</p>
    <p><b>Fix:</b> ${failure.remedy}</p>
    <p class="meta">${where !== '' && `${where}, `}${formatClock(failure.at)} UTC</p>
  </section>`;
}

/** For what the run has turned back by itself; what stopped it then has a box of its own. */
export function causeBox({ cause }: Summary): Markup | undefined {
  if (!cause) return undefined;
  const where = [cause.step && stepName(cause.step), cause.node].filter((t) => t !== undefined).join(', ');
  return html`<section class="notice">
    <h2>Automatic rollback triggered by ${cause.code}</h2>
    <p>${cause.message}</p>
    <p><b>Before you try again:</b> ${cause.remedy}</p>
    <p class="meta">${where !== '' && `${where}, `}${formatClock(cause.at)} UTC</p>
  </section>`;
}

/** What the step that waits costs to undo, once it is done. */
const prices: Readonly<Partial<Record<string, string>>> = {
  'take-out': 'This step can be rolled back by removing the node from the cluster.',
  'cut-back':
    'This step can be rolled back by switching back to the original copy of the data, which is kept up to date.',
  restore: 'This step can be rolled back only by restoring a backup.',
  none: 'This step cannot be rolled back.',
};

/** @param stage of a pipeline that waits, where the box does not stand in its chapter */
export function waitingBox({ waiting, plan }: Summary, stage?: Markup): Markup | undefined {
  if (!waiting) return undefined;
  // A step that is done again has a number: `cutover/2`.
  const step = plan?.steps.find((s) => s.id === waiting.step || waiting.step.startsWith(`${s.id}/`));
  const priceAfter = prices[step?.reversibility ?? ''];
  return html`<section class="notice">
    <h2>Waiting for approval${stage && html` in ${stage}`}</h2>
    <p>
      <b>${waiting.title}</b> (<code>${stepName(waiting.step)}</code>) requires approval of plan
      <code>${plan?.hash ?? ''}</code> by ${time(waiting.expiresAt)} UTC. If the step is not approved in time,
      it is treated as rejected.
    </p>
    ${priceAfter !== undefined && html`<p>${priceAfter}</p>`}
  </section>`;
}

export function windowsBox(summary: Summary): Markup | undefined {
  const lines = windowLines(summary);
  if (lines.length === 0) return undefined;
  return html`<section class="notice">
    <h2>${summary.waitingForWindow ? 'Waiting' : 'Waited'} for a maintenance window</h2>
    ${join(lines.map((line) => html`<p>${line}</p>`))}
  </section>`;
}

export function unobservedBox({ writes }: Summary): Markup | undefined {
  if (!writes || writes.unobserved.length === 0) return undefined;
  return html`<section class="notice">
    <h2>Measurements are incomplete</h2>
    <p>
      The write probe was not running for
      ${writes.unobserved
        .map((g) => `${formatMs(g.ms)} starting at ${formatClock(g.from)} UTC ${formatDuring(g.during)}`)
        .join('; ')}.
      This report does not include write gaps that occurred while the probe was stopped.
    </p>
  </section>`;
}
