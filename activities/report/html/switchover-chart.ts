import type { Summary } from '../summary-schema.js';
import { type Content, list } from '../blocks.js';
import { stripScale, svgGroup, rect, extent, swatch, stripChart } from './svg.js';
import { wasFenced, formatElapsed } from '../format.js';
import { gapsOf } from '../shards.js';
import { html } from './markup.js';

export function switchoverChart(s: Summary['switchovers'][number], summary: Summary): Content {
  const end = s.endedAt ?? summary.asOf;
  const x = stripScale(s.startedAt, end);
  // Where the time of the promotion is unknown, the phase before it is drawn up to the end.
  const lacksPromotionTime = s.result === 'done' && s.promotedAt === undefined;
  const recordedName = s.promotedAt === undefined ? 'Fencing' : 'Fencing and promotion';
  const fencingName = lacksPromotionTime ? 'Fencing, promotion and final steps' : recordedName;
  const transferName = lacksPromotionTime ? 'Transfer and verification' : 'Preparation and transfer';
  const fencePhases = [
    { name: 'Preparation', kind: 'ready', from: s.startedAt, to: s.fencedAt ?? end },
    { name: fencingName, kind: 'fenced', from: s.fencedAt, to: s.promotedAt ?? end },
    { name: 'After promotion', kind: 'promoted', from: s.promotedAt, to: end },
  ];
  const transferPhases = [
    { name: transferName, kind: 'ready', from: s.startedAt, to: s.promotedAt ?? end },
    { name: 'Verification', kind: 'promoted', from: s.promotedAt, to: end },
  ];
  const phases = (wasFenced(s) ? fencePhases : transferPhases).flatMap((p) =>
    p.from === undefined ? [] : [{ ...p, from: p.from }],
  );
  const gap = gapsOf(summary, s.group)
    .filter((g) => Date.parse(g.to) > Date.parse(s.startedAt) && Date.parse(g.from) < Date.parse(end))
    .sort((a, b) => b.ms - a.ms)[0];
  const bars = phases.map((p) => svgGroup(`p-${p.kind}`, rect({ ...extent(x, p, 3), y: 0, height: 28 })));
  const legend = phases.map((p) =>
    swatch(`p-${p.kind}`, html`${p.name} <b>${formatElapsed(p.from, p.to)}</b>`),
  );
  if (gap) {
    bars.push(svgGroup('pause', rect({ ...extent(x, gap, 3), y: 34, height: 8 })));
    legend.push(swatch('pause', html`Write gap <b>${Math.round(gap.ms)} ms</b>`));
  }
  const label = `Phases of the switchover from ${s.from}, drawn to scale`;
  return html`${stripChart('switchover-chart', label, 44, bars)}${list(legend, 'legend')}`;
}
