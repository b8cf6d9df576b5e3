import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { nodeStatuses } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { pages } from './pages.js';

const report = inCheckout('activities/report');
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

/** Classes that need no CSS rule because they use the default style of their element. */
const plain = {
  outcome: ['o-completed'],
  step: ['done', 'interrupted'],
  'line of a switchover': ['promote', 'release', 'transfer', 'verified'],
  milestone: ['reached', 'cutover', 'cut-back'],
};

describe('the styles of report.html', () => {
  test('every style sheet is inlined', () => {
    for (const file of readdirSync(sheets)) {
      expect(styles, file).toContain(readFileSync(join(sheets, file), 'utf8'));
    }
  });

  test('every styled class appears in a page or in the source', () => {
    const source = readdirSync(report, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.ts') && !path.includes('styles'))
      .map((path) => readFileSync(join(report, path), 'utf8'))
      .concat(nodeStatuses)
      .join('\n');
    const has = (text: string) => new RegExp(`(?<![\\w-])${text}(?![\\w-])`).test(source);
    /** Returns whether the source has the class as a literal or builds it, as in `o-${outcome}`. */
    const isWritten = (name: string) => {
      const [, kind, value = ''] = /^([a-z]-)(.+)$/.exec(name) ?? [];
      return (
        has(name) || (kind !== undefined && source.includes(`${kind}\${`) && has(value.replace('-', '[- ]')))
      );
    };
    expect([...styled].filter((name) => !used.has(name) && !isWritten(name))).toEqual([]);
  });

  test('every class in use has a rule or is listed as using the default style', () => {
    expect([...used].filter((name) => !styled.has(name)).sort()).toEqual(Object.values(plain).flat().sort());
  });
});
