import { readFileSync } from 'node:fs';
import { formatCount, formatMs } from '../../../core/format.js';
import { formatTime } from '../format.js';
import type { Cell, StyledText } from '../blocks.js';

/** HTML that is already escaped. Only this module can create it. */
class Markup {
  readonly #source: string;

  constructor(source: string) {
    this.#source = source;
  }

  get text(): string {
    return this.#source;
  }
}
export type { Markup };

export type Content = Markup | Cell | readonly Content[];

/**
 * A template tag that escapes every value except {@link Markup}. `undefined` and `false` render as nothing.
 */
export function html(strings: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return new Markup(
    strings.reduce((text, part, i) => text + part + (i < values.length ? render(values[i]) : ''), ''),
  );
}

export const styleSheet = (name: string): Markup =>
  new Markup(readFileSync(new URL(`styles/${name}.css`, import.meta.url), 'utf8'));

/** Escapes text for use in element content or a quoted attribute. */
function escapeHtml(text: string): string {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
    .replaceAll("'", '&#39;');
}

function render(value: Content): string {
  if (value === undefined || value === false) return '';
  if (typeof value !== 'object') return escapeHtml(String(value));
  if (value instanceof Markup) return value.text;
  return 'tag' in value ? styled(value).text : value.map(render).join('');
}

function styled({ text, tag, classes, anchor, note }: StyledText): Markup {
  const content = anchor === undefined ? text : html`<a href="#${anchor}">${text}</a>`;
  return html`${element(tag, { class: classes }, content)}${note && html` <span class="reason">${note}</span>`}`;
}

type Attributes = Readonly<Record<string, string | number | undefined>>;

/** Builds an element, omitting undefined attributes. Tag and attribute names must be constants. */
export function element(tag: string, attributes: Attributes, ...children: Content[]): Markup {
  const pairs = Object.entries(attributes).map(([name, value]) =>
    value === undefined ? '' : ` ${name}="${render(value)}"`,
  );
  return new Markup(`<${tag}${pairs.join('')}>${render(children)}</${tag}>`);
}

/**
 * Renders rows, keyed by column title, as a table. Without rows, it renders nothing. Only the columns in `wrapping`
 * may wrap; the others stay on one line, and the table scrolls horizontally.
 */
export function table<T extends Readonly<Record<string, Content>>>(
  rows: readonly T[],
  wrapping: readonly (keyof T)[] = [],
): Content {
  if (!rows[0]) return undefined;
  const titles = Object.keys(rows[0]);
  const cells = (row: T): Markup[] =>
    titles.map((title) => {
      const cell: Content = row[title];
      const content = typeof cell === 'number' ? formatCount(cell) : cell;
      return html`<td class="${wrapping.includes(title) && 'wide'}">${content}</td>`;
    });
  return html`<div class="scroll">
    <table>
      <thead>
        <tr>
          ${titles.map((title) => html`<th scope="col">${title}</th>`)}
        </tr>
      </thead>
      <tbody>
        ${rows.map((row) => element('tr', {}, cells(row)))}
      </tbody>
    </table>
  </div>`;
}

export const section = (title: Content, ...body: Content[]): Markup =>
  element('section', {}, html`<h2>${title}</h2>`, body);

/** A highlighted section. Each item that has content becomes a paragraph. */
export function callout(kind: 'alarm' | 'notice', title: Content, ...items: Content[]): Markup {
  const paragraphs = items.filter(Boolean).map((item) => html`<p>${item}</p>`);
  const role = kind === 'alarm' ? 'alert' : undefined;
  return element('section', { class: kind, role }, html`<h2>${title}</h2>`, paragraphs);
}

export const card = (title: string, status: StyledText, ...body: Content[]): Markup =>
  element('article', { class: 'card' }, html`<h3>${title} ${status}</h3>`, body);

export const details = (summary: string, body: Content, isOpen = false): Markup =>
  html`<details${isOpen && ' open'}><summary>${summary}</summary>${body}</details>`;

export const caption = (content: Content): Markup => html`<p class="meta">${content}</p>`;

/** Renders the items that have content as a list, or nothing if there are none. */
export function list(items: readonly Content[], classes?: string): Content {
  const entries = items.filter(Boolean).map((item) => html`<li>${item}</li>`);
  return entries.length > 0 && element('ul', { class: classes }, entries);
}

/** Renders labeled values, omitting those that are undefined or false. */
export function facts(
  values: Readonly<Record<string, string | undefined | false>>,
  classes = 'facts',
): Markup {
  const entries = Object.entries(values)
    .filter(([, value]) => typeof value === 'string')
    .map(([name, value]) => element('div', {}, html`<dt>${name}</dt>`, html`<dd>${value}</dd>`));
  return element('dl', { class: classes }, entries);
}

export const time = (iso: string): Markup => html`<time datetime="${iso}">${formatTime(iso)}</time>`;

export const ms = (figure: number | null): string => (figure === null ? 'unknown' : formatMs(figure));
