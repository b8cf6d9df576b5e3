import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { nodeStatuses } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { pages } from './pages.js';

const report = inCheckout('report');
const sheets = join(report, 'html', 'styles');
const styles = /<style>([^]*)<\/style>/.exec(pages['a run'])?.[1] ?? '';

const styled = new Set(
  [...styles.matchAll(/([^{};]+)\{/g)].flatMap(([, selector = '']) =>
    [...selector.matchAll(/\.([a-z][\w-]*)/g)].map(([, name = '']) => name),
  ),
);
const used = new Set(
  Object.values(pages).flatMap((page) =>
    [...page.matchAll(/ class="([^"]*)"/g)].flatMap(([, names = '']) => names.split(/\s+/).filter(Boolean)),
  ),
);

/** They look like the others of their kind. */
const plain = {
  outcome: ['o-completed'],
  step: ['done', 'interrupted'],
  'line of a switchover': ['promote', 'release', 'transfer', 'verified'],
  milestone: ['reached', 'cutover', 'cut-back'],
};

describe('the styles of report.html', () => {
  test('all of them are part of the page', () => {
    for (const file of readdirSync(sheets)) {
      expect(styles, file).toContain(readFileSync(join(sheets, file), 'utf8'));
    }
  });

  test('each is of a class that a page has, or that the source can write', () => {
    const source = readdirSync(report, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.ts') && !path.includes('styles'))
      .map((path) => readFileSync(join(report, path), 'utf8'))
      .concat(nodeStatuses)
      .join('\n');
    const has = (text: string) => new RegExp(`(?<![\\w-])${text}(?![\\w-])`).test(source);
    /** As a whole, or as `o-${outcome}`. */
    const isWritten = (name: string) => {
      const [, kind, value = ''] = /^([a-z]-)(.+)$/.exec(name) ?? [];
      return (
        has(name) || (kind !== undefined && source.includes(`${kind}\${`) && has(value.replace('-', '[- ]')))
      );
    };
    expect([...styled].filter((name) => !used.has(name) && !isWritten(name))).toEqual([]);
  });

  test('each class has one, or looks like the others of its kind', () => {
    expect([...used].filter((name) => !styled.has(name)).sort()).toEqual(Object.values(plain).flat().sort());
  });
});
