import { stepName } from '../../core/plan/step-name.js';
import { describeLeftUndone } from '../../core/run/wording.js';
import { formatBytes, formatMs } from '../../core/format.js';
import {
  formatClock,
  formatRemarks,
  formatRole,
  formatValue,
  formatVersions,
  msBetween,
  sideLabel,
  verdictLabels,
} from '../format.js';
import { formatSide } from '../migration-text.js';
import { nodesByShard, shardsOf } from '../shards.js';
import type { Summary } from '../summary-schema.js';
import { html, type Markup, table, wrapping } from './markup.js';

export function nodesSection(summary: Summary): Markup | undefined {
  const { migration } = summary;
  if (summary.nodes.length === 0) return undefined;
  if (migration) return nodesOfBoth(summary.nodes, migration);
  const sharded = shardsOf(summary).length > 0;
  return html`<section>
    <h2>Nodes</h2>
    ${table(
      [
        ...(sharded ? ['Shard'] : []),
        'Node',
        'Role',
        'Version',
        'Reported version',
        wrapping('Status'),
        'Duration',
      ],
      nodesByShard(summary).map((n, i, all) => [
        ...(sharded ? [html`${all[i - 1]?.group !== n.group && html`<b>${n.group}</b>`}`] : []),
        html`<b>${n.id}</b>`,
        html`${formatRole(n)}`,
        html`${formatVersions(n, summary.direction)}`,
        html`${n.version ?? (formatRole(n) === 'none' ? '' : 'unknown')}`,
        html`<span class="chip s-${n.status}">${n.status}</span
          >${formatRemarks(n) !== '' && html` <span class="reason">${formatRemarks(n)}</span>`}`,
        html`${n.startedAt === undefined ? '' : formatMs(msBetween(n.startedAt, n.endedAt ?? summary.asOf))}`,
      ]),
    )}
  </section>`;
}

/** The nodes of a migration: both clusters, and what each runs. */
function nodesOfBoth(nodes: Summary['nodes'], migration: NonNullable<Summary['migration']>): Markup {
  return html`<section>
    <h2>Nodes</h2>
    ${table(
      ['Node', 'Cluster', 'Role', 'Version', 'Status'],
      nodes.map((n) => {
        const side = formatSide(n.roleBefore, migration);
        return [
          html`<b>${n.id}</b>`,
          html`${n.roleBefore === 'source' ? migration.source : migration.destination}`,
          html`${sideLabel(n.roleBefore)}`,
          html`${formatVersions(n, 'forward')}`,
          html`${side !== '' && html`<span class="chip ${n.roleBefore === migration.authority && 'takes-writes'}">${side}</span>`}`,
        ];
      }),
    )}
  </section>`;
}

export function gatesSection({ gates }: Summary): Markup | undefined {
  if (gates.length === 0) return undefined;
  const order = { hold: 0, unknown: 1, pass: 2 };
  const sorted = [...gates].sort((a, b) => order[a.verdict] - order[b.verdict]);
  return html`<section>
    <h2>Gates</h2>
    <p class="meta">
      A gate is a health condition that must pass before or after a step. The table shows the latest result of
      each gate. A gate never passes on missing or stale data.
    </p>
    ${table(
      ['Gate', 'Node', 'Result', wrapping('Observed'), wrapping('Required'), 'Time'],
      sorted.map((g) => [
        html`<code>${g.name}</code>`,
        html`${g.node ?? ''}`,
        html`<span class="chip v-${g.verdict}">${verdictLabels[g.verdict]}</span>`,
        html`${g.observed}`,
        html`${g.required}`,
        html`${formatClock(g.at)}`,
      ]),
    )}
  </section>`;
}

const rollbackMethods = {
  free: 'cleanup only',
  're-roll': 'reverse the step',
  'cut-back': 'switch back to the original copy',
  'take-out': 'remove the new node',
  restore: 'restore from a backup',
  none: 'not possible',
} as const;

export function planSection({ plan, steps, migration }: Summary): Markup | undefined {
  if (!plan) return undefined;
  const resultOf = (id: string): string => {
    // What is done again by an operator's request has a number: `observe/2`.
    const done = steps.filter(
      (s) => s.id === id || (/^\/\d+$/.test(s.id.slice(id.length)) && s.id.startsWith(id)),
    );
    const last = done.at(-1);
    // It ends the observation, as a part of that.
    if (id === 'accept' && migration?.phase === 'accepted') return 'done';
    if (!last) return '';
    return `${last.result ?? 'in progress'}${done.length > 1 ? `, ${done.length} attempts` : ''}`;
  };
  return html`<section>
    <h2>Plan <code>${plan.hash}</code></h2>
    ${
      plan.steps.length > 0 &&
      table(
        ['Step', wrapping('Description'), wrapping('Rollback'), 'Approval', 'Result'],
        plan.steps.map((s) => [
          html`<code>${stepName(s.id)}</code>`,
          html`${s.title}`,
          html`${rollbackMethods[s.reversibility]}${s.id === plan.pointOfNoReturn && ' (point of no return)'}`,
          html`${s.approval ? 'required' : ''}`,
          html`${resultOf(s.id)}`,
        ]),
      )
    }${
      plan.refusals.length > 0 &&
      html`<ul>
        ${plan.refusals.map((r) => html`<li><b>${r.code}</b> ${r.message} <br />${r.remedy}</li>`)}
      </ul>`
    }${
      plan.notes.length > 0 &&
      html`<ul>
        ${plan.notes.map((n) => html`<li>${n}</li>`)}
      </ul>`
    }
  </section>`;
}

export function borrowedSection({ borrowed, leftUndone, run }: Summary): Markup {
  const settled = run.outcome !== 'running' && leftUndone.length === 0;
  const nothing = settled
    ? 'None. Any settings that the run changed temporarily have been restored.'
    : 'No temporary changes are in effect.';
  return html`<section>
    <h2>Temporary changes</h2>
    ${
      borrowed.length === 0
        ? html`<p>${nothing}</p>`
        : table(
            ['Name', 'Node', 'Current value', wrapping('Original value'), wrapping('How to restore')],
            borrowed.map((b) => [
              html`<b>${b.name}</b>`,
              html`${b.node ?? ''}`,
              html`<code>${formatValue(b.value)}</code>`,
              html`${b.formerValue === undefined ? 'not set' : html`<code>${formatValue(b.formerValue)}</code>`}`,
              html`${b.giveBack}`,
            ]),
          )
    }${
      leftUndone.length > 0 &&
      html`<div class="failure-box">
        <h3>Action required</h3>
        <ul>
          ${leftUndone.map((l) => html`<li><b>${describeLeftUndone(l.what)}</b>${l.error !== '' && `: ${l.error}`}<br />Fix: ${l.command}</li>`)}
        </ul>
      </div>`
    }
  </section>`;
}

export function backupsSection({ backups }: Summary): Markup | undefined {
  if (backups.length === 0) return undefined;
  return html`<section>
    <h2>Backups</h2>
    <p class="meta">
      ${
        backups.some((b) => b.restored === false)
          ? 'The adapter created these backups. No test restore was performed.'
          : 'Each backup was restored to a temporary directory and verified before the run continued.'
      }
    </p>
    ${table(
      ['Backup', wrapping('Contents'), 'Size', wrapping('File and SHA-256'), 'Time'],
      backups.map((b) => [
        html`<b>${b.name}</b>`,
        html`${b.content}`,
        html`${formatBytes(b.bytes)}`,
        html`<code>${b.path}</code><br /><code class="reason">${b.sha256}</code>`,
        html`${formatClock(b.at)}`,
      ]),
    )}
  </section>`;
}
