import { formatCount } from '../../core/format.js';
import { formatDuring } from '../format.js';
import type { Summary } from '../summary-schema.js';
import { html, type Markup, ms, table } from './markup.js';

/** What the clients of each shard saw. */
export function shardsSection({ writes }: Summary): Markup | undefined {
  if (!writes?.groups) return undefined;
  return html`<section>
    <h2>Shards</h2>
    <p class="meta">
      The probe uses separate writers and a separate reader for each shard, so gaps are measured per shard.
    </p>
    ${table(
      [
        'Shard',
        'Writers',
        'Acknowledged',
        'Lost',
        'Unknown',
        'Longest write gap',
        'When',
        'Longest read gap',
      ],
      writes.groups.map((g) => [
        html`<b>${g.id}</b>`,
        html`${g.writers}`,
        html`${formatCount(g.acknowledged)}`,
        g.lost > 0 ? html`<b class="bad">${formatCount(g.lost)}</b>` : html`0`,
        html`${formatCount(g.unknown)}`,
        g.id === writes.longestGapGroup ? html`<b>${ms(g.longestGapMs)}</b>` : html`${ms(g.longestGapMs)}`,
        html`${g.longestGapMs !== null && formatDuring(g.longestGapDuring)}`,
        html`${ms(g.longestReadGapMs)}`,
      ]),
    )}
  </section>`;
}
