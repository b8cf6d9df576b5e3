import { scaleLinear } from 'd3-scale';
import type { Content } from '../blocks.js';
import { element, html, type Markup } from './markup.js';
import type { Span } from '../format.js';

/* Coordinates are in viewBox units, and colors come from CSS classes. */

export type TimeToX = (iso: string) => number;

const px = (n: number): string => n.toFixed(1);

/** Assumes 6.4 units per character and 6 units of padding. */
export function fitLabel(text: string, width: number): string {
  const maxChars = Math.floor((width - 6) / 6.4);
  if (text.length <= maxChars) return text;
  return maxChars >= 5 ? `${text.slice(0, maxChars - 1)}…` : '';
}

interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly rx?: number;
  readonly class?: string;
}

/** `minWidth` keeps short intervals visible. */
export const extent = (x: TimeToX, { from, to }: Span, minWidth: number): Pick<Box, 'x' | 'width'> => ({
  x: x(from),
  width: Math.max(minWidth, x(to) - x(from)),
});

export const tooltip = (text?: string): Content => text && html`<title>${text}</title>`;

export const svgGroup = (classes: string, ...children: Content[]): Markup =>
  element('g', { class: classes }, children);

export const rect = (box: Box, title?: string): Markup =>
  element('rect', { ...box, x: px(box.x), width: px(box.width) }, tooltip(title));

export const svgText = (text: string, x: number, y: number, anchor = 'start', classes?: string): Markup =>
  element('text', { class: classes, x: px(x), y: px(y), 'text-anchor': anchor }, text);

export const verticalLine = (x: number, y1: number, y2: number, classes?: string, title?: string): Markup =>
  element('line', { class: classes, x1: px(x), x2: px(x), y1, y2 }, tooltip(title));

/** `shape` is path data around the origin. */
export const marker = (shape: string, x: number, y: number): Markup =>
  html`<path transform="translate(${px(x)} ${y})" d="${shape}" />`;

export function labeledBar(classes: string, box: Box, label: string, title: string): Markup {
  const text = fitLabel(label, box.width);
  const center = box.x + box.width / 2;
  return svgGroup(classes, rect(box, title), text && svgText(text, center, box.y + 14, 'middle'));
}

const stripWidth = 1000;

export function stripScale(from: string, to: string): TimeToX {
  const start = Date.parse(from);
  const scale = scaleLinear([start, Math.max(Date.parse(to), start + 1)], [0, stripWidth]).clamp(true);
  return (iso) => scale(Date.parse(iso));
}

/** A chart without an axis that stretches to the page width. Position its bars with {@link stripScale}. */
export function stripChart(classes: string, label: string, height: number, bars: Content): Markup {
  const viewport = { viewBox: `0 0 ${stripWidth} ${height}`, preserveAspectRatio: 'none' };
  return element('svg', { class: classes, ...viewport, role: 'img', 'aria-label': label }, bars);
}

export const swatch = (classes: string, label: Content): Markup => html`<i class="${classes}"></i>${label}`;

const legendBox = html`<rect x="-6.5" y="-5.5" width="13" height="11" rx="2" />`;

/** A legend entry has the same CSS classes as the chart element that it explains, so their colors always match. */
export const legendEntry = (classes: string, label: string, shape: Markup = legendBox): Markup =>
  html`<svg viewBox="-7 -7 14 14" class="${classes}">${shape}</svg>${label}`;
