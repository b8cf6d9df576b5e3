import { css } from '../markup.js';

/** The timeline, the switchovers and their legends. */
export const charts = css`
  .chart {
    overflow-x: auto;
    margin: 0 -6px;
  }
  .chart:focus-visible {
    outline: 2px solid var(--accent);
    outline-offset: 2px;
  }
  .chart-inner {
    display: grid;
    min-width: 860px;
  }
  .chart-inner > * {
    grid-area: 1/1;
  }
  .chart-inner > svg {
    width: 100%;
    height: auto;
    display: block;
  }
  .chart-labels {
    position: sticky;
    left: 0;
    width: 7.4%;
    min-width: 76px;
    background: linear-gradient(90deg, var(--card) 86%, transparent);
    font-size: 12px;
    line-height: 1.25;
    pointer-events: none;
  }
  .chart-labels div {
    position: absolute;
    left: 6px;
    transform: translateY(-9px);
  }
  .chart-labels b {
    display: block;
    font-size: 13px;
  }
  .chart-labels .shard {
    color: var(--accent);
    white-space: nowrap;
  }
  .chart-labels span {
    color: var(--soft);
    font-size: 11px;
    display: block;
    max-width: 74px;
  }
  svg text {
    font:
      11.5px system-ui,
      -apple-system,
      'Segoe UI',
      Roboto,
      sans-serif;
    fill: var(--ink);
  }
  svg .tick,
  svg .note {
    fill: var(--soft);
    font-size: 11px;
  }
  svg .grid {
    stroke: var(--grid);
  }
  svg .lane {
    stroke: var(--line);
  }
  svg .shard {
    stroke: var(--soft);
    stroke-width: 1.5;
  }
  svg .floor {
    stroke: var(--grid);
  }
  .step rect {
    fill: var(--grid);
    stroke: var(--line);
  }
  .step.failed rect {
    stroke: var(--failed);
    fill: var(--bad-bg);
  }
  .step.running rect {
    stroke-dasharray: 4 3;
  }
  .span text {
    fill: var(--on-span);
    font-size: 11px;
  }
  .span.s-upgrading text,
  .span.s-joining text,
  .span.s-copying text,
  .span.s-restarting text,
  .span.s-failed text {
    fill: #fff;
  }
  .span.s-pending text {
    fill: var(--soft);
  }
  .span rect {
    stroke: var(--card);
    stroke-width: 0.7;
  }
  .s-pending rect {
    fill: var(--pending);
    opacity: 0.55;
  }
  .s-draining rect {
    fill: var(--draining);
  }
  .s-drained rect {
    fill: var(--drained);
  }
  .s-joining rect,
  .s-copying rect {
    fill: var(--lag);
  }
  .s-restarting rect,
  .s-upgrading rect {
    fill: var(--upgrading);
  }
  .s-rejoining rect {
    fill: var(--rejoining);
  }
  .s-complete rect {
    fill: var(--complete);
  }
  .s-failed rect {
    fill: var(--failed);
  }
  .lag-area {
    fill: var(--lag);
    opacity: 0.18;
  }
  .lag-line {
    fill: none;
    stroke: var(--lag);
    stroke-width: 1.4;
  }
  .rate {
    fill: var(--side, var(--rate));
  }
  .gap rect {
    fill: var(--failed);
    opacity: 0.85;
  }
  .gap.shorter rect {
    opacity: 0.35;
  }
  .gap text {
    fill: var(--bad);
    font-weight: 600;
  }
  .switchover rect {
    fill: var(--band);
    opacity: 0.1;
  }
  .switchover line {
    stroke: var(--band);
    stroke-width: 1.4;
  }
  .switchover line.fence {
    stroke-dasharray: 2 2;
  }
  .switchover text {
    fill: var(--accent);
    font-weight: 600;
  }
  .fault path {
    stroke: var(--bad);
    stroke-width: 2.4;
    fill: none;
  }
  .fault line {
    stroke: var(--bad);
    stroke-dasharray: 1 4;
  }
  .decision path {
    fill: var(--accent);
  }
  .failure path {
    fill: var(--bad);
  }
  .failure line {
    stroke: var(--bad);
  }
  .legend {
    list-style: none;
    display: flex;
    flex-wrap: wrap;
    gap: 4px 18px;
    margin: 12px 0 0;
    padding: 0;
    font-size: 12.5px;
    color: var(--soft);
  }
  .legend li {
    display: flex;
    align-items: center;
    gap: 6px;
  }
  .legend i {
    width: 14px;
    height: 10px;
    border-radius: 2px;
    display: inline-block;
  }
  .legend svg {
    width: 14px;
    height: 14px;
    flex: none;
  }
  .legend-groups {
    display: grid;
    grid-template-columns: auto 1fr;
    gap: 4px 14px;
    margin-top: 8px;
    padding-top: 10px;
    border-top: 1px solid var(--line);
    font-size: 12.5px;
  }
  .legend-groups .legend {
    margin: 0;
  }
  .l-gap {
    background: var(--failed);
  }

  .switchover-chart {
    width: 100%;
    height: 44px;
    display: block;
  }
  .p-ready rect {
    fill: var(--pending);
  }
  .p-fenced rect {
    fill: var(--draining);
  }
  .p-promoted rect {
    fill: var(--complete);
  }
  .pause rect {
    fill: var(--failed);
  }
  i.p-ready {
    background: var(--pending);
  }
  i.p-fenced {
    background: var(--draining);
  }
  i.p-promoted {
    background: var(--complete);
  }
  .legend b {
    color: var(--ink);
    font-weight: 600;
  }
`;

/** Version switches and checkpoints, in the timeline and in their sections. */
export const milestones = css`
  .milestone path {
    fill: var(--milestone);
  }
  .milestone.cleared path {
    fill: var(--card);
    stroke: var(--milestone);
    stroke-width: 2;
  }
  .milestone.checkpoint path {
    fill: var(--accent);
  }
  .milestone text,
  .gap text,
  .halo {
    paint-order: stroke;
    stroke: var(--card);
    stroke-width: 3px;
    stroke-linejoin: round;
  }
  .milestone line {
    stroke: var(--milestone);
    stroke-width: 1.4;
  }
  .milestone.cleared line {
    stroke-dasharray: 2 3;
  }
  .chip.w-reached {
    background: var(--complete);
    color: var(--on-span);
  }
  .chip.w-cleared {
    background: var(--upgrading);
    color: #fff;
  }
`;

/** The phases of a migration, and the side that takes the writes. */
export const migration = css`
  .m-preflight,
  .m-discarded {
    --phase: var(--pending);
  }
  .m-exporting,
  .m-bootstrapping {
    --phase: var(--upgrading);
  }
  .m-validating-export,
  .m-validating-cutover {
    --phase: var(--lag);
  }
  .m-dual-writing {
    --phase: var(--rejoining);
  }
  .m-awaiting-approval {
    --phase: var(--draining);
  }
  .m-cutting-over {
    --phase: var(--milestone);
  }
  .m-observing {
    --phase: var(--observing);
  }
  .m-cut-back {
    --phase: var(--drained);
  }
  .m-accepted {
    --phase: var(--complete);
  }
  .chip:where([class*=' m-']) {
    background: var(--phase);
    color: var(--on-span);
  }
  .chip.m-preflight,
  .chip.m-discarded {
    color: var(--ink);
  }
  .chip.m-exporting,
  .chip.m-bootstrapping,
  .chip.m-validating-export,
  .chip.m-validating-cutover,
  .chip.m-cutting-over {
    color: #fff;
  }
  .span:where([class*=' m-']) rect {
    fill: var(--phase);
  }
  .span.m-preflight text,
  .span.m-discarded text {
    fill: var(--soft);
  }
  .span.m-exporting text,
  .span.m-bootstrapping text,
  .span.m-validating-export text,
  .span.m-validating-cutover text,
  .span.m-cutting-over text {
    fill: #fff;
  }
  .a-source {
    --side: var(--rate);
  }
  .a-destination {
    --side: var(--complete);
  }
  .span:where(.a-source, .a-destination) rect {
    fill: var(--side);
  }
  .chip.takes-writes {
    background: var(--complete);
    color: var(--on-span);
  }
  .milestone.equal path {
    fill: var(--good);
  }
  .milestone.differs path {
    fill: var(--bad);
  }
  .milestone.given-up path {
    fill: none;
    stroke: var(--milestone);
    stroke-width: 2.4;
  }
  .milestone.given-up line {
    stroke-dasharray: 2 3;
  }
`;
