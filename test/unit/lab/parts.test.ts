import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { inCheckout } from '../../../lab/checkout.js';
import { filesOf, partOf, parts } from '../../../lab/tests/parts.js';

it('every test file belongs to a part, and no part is empty', () => {
  expect(parts.filter((part) => filesOf(part).length === 0)).toEqual([]);
  expect(() => partOf('elsewhere/new.test.ts')).toThrow('belongs to no part');
});

it('the nightly workflow runs every part of test:full', () => {
  const { jobs } = parse(readFileSync(inCheckout('.github/workflows/nightly.yml'), 'utf8'));
  expect(jobs.full.strategy.matrix.part).toEqual(
    parts.filter(({ tier }) => tier === 'full').map(({ name }) => name),
  );
});
