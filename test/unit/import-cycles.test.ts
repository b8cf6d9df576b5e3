import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { inCheckout } from '../../lab/checkout.js';
import { sourceDirectories } from '../../lab/source-directories.js';

const importsOf = (file: string): string[] =>
  [...readFileSync(inCheckout(file), 'utf8').matchAll(/ from '(\.[^']*)\.js';$/gm)].map(([, path]) =>
    join(dirname(file), `${path}.ts`),
  );

// ESLint's `no-cycle` rule ignores type-only imports.
test('the source has no import cycle, even through types', () => {
  const visited = new Set<string>();
  const cycles: string[] = [];
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(' -> '));
    if (visited.has(file)) return;
    visited.add(file);
    for (const imported of importsOf(file)) visit(imported, [...path, file]);
  };
  for (const directory of sourceDirectories) {
    const files = readdirSync(inCheckout(directory), { recursive: true, encoding: 'utf8' });
    for (const file of files) if (file.endsWith('.ts')) visit(join(directory, file), []);
  }
  expect(importsOf('core/index.ts')).toContain('core/errors.ts');
  expect(cycles).toEqual([]);
});
