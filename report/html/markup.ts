import { readFileSync } from 'node:fs';
import { formatMs } from '../../core/format.js';
import { formatTime } from '../format.js';

declare const trusted: unique symbol;

/** Markup that is complete and escaped. Only {@link html} and {@link join} make it. */
export interface Markup {
  readonly [trusted]: true;
  readonly text: string;
}

type Value = Markup | string | number | undefined | false | readonly Markup[];

/** A template in which every value is escaped that is not markup itself; `undefined` and `false` are nothing. */
export function html(strings: TemplateStringsArray, ...values: readonly Value[]): Markup {
  return markup(
    strings.reduce((text, part, i) => text + part + (i < values.length ? write(values[i]) : ''), ''),
  );
}

export const join = (parts: readonly Markup[], separator = ''): Markup =>
  markup(parts.map((p) => p.text).join(separator));

/** Reads one of the bundled style sheets for inlining into a page. */
export const styleSheet = (name: string): Markup =>
  markup(readFileSync(new URL(`styles/${name}.css`, import.meta.url), 'utf8'));

/** For text content and for attributes in double quotes. */
function escapeHtml(text: string): string {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
    .replaceAll("'", '&#39;');
}

const markup = (text: string): Markup => ({ text }) as Markup;

function write(value: Value): string {
  if (value === undefined || value === false) return '';
  if (typeof value === 'string') return escapeHtml(value);
  if (typeof value === 'number') return String(value);
  return 'text' in value ? value.text : join(value).text;
}

/** Marks a table column whose text may wrap. Other columns stay on one line, and the table scrolls horizontally. */
export const wrapping = (label: string): Column => ({ label });

type Column = string | { readonly label: string };

export function table(head: readonly Column[], rows: readonly (readonly Markup[])[]): Markup {
  return html`<div class="scroll">
    <table>
      <thead>
        <tr>
          ${head.map((h) => html`<th scope="col">${typeof h === 'string' ? h : h.label}</th>`)}
        </tr>
      </thead>
      <tbody>
        ${rows.map(
          (r) =>
            html`<tr>
              ${r.map((c, i) => html`<td class="${typeof head[i] === 'object' && 'wide'}">${c}</td>`)}
            </tr>`,
        )}
      </tbody>
    </table>
  </div>`;
}

export const fact = (name: string, value: string): Markup =>
  html`<div>
    <dt>${name}</dt>
    <dd>${value}</dd>
  </div>`;

export const time = (iso: string): Markup => html`<time datetime="${iso}">${formatTime(iso)}</time>`;

export const ms = (figure: number | null): string => (figure === null ? 'unknown' : formatMs(figure));
