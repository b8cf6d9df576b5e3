import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { inCheckout } from '../../lab/checkout.js';
import { sourceDirectories } from '../../lab/source-directories.js';

/** Tests may have cycles through types, and some contain the text of modules that they generate. */
function importsOf(file: string): string[] {
  const text = readFileSync(inCheckout(file), 'utf8');
  const code = file.startsWith('test/') ? text.replaceAll(/^import type [^;]*;$/gm, '') : text;
  return [...code.matchAll(/ from '(\.[^']*)\.js';$/gm)]
    .map(([, path]) => join(dirname(file), `${path}.ts`))
    .filter((path) => existsSync(inCheckout(path)));
}

// ESLint's `no-cycle` rule ignores type-only imports, and takes minutes.
test('the code has no import cycle', () => {
  const visited = new Set<string>();
  const cycles: string[] = [];
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(' -> '));
    if (visited.has(file)) return;
    visited.add(file);
    for (const imported of importsOf(file)) visit(imported, [...path, file]);
  };
  for (const directory of [...sourceDirectories, 'lab', 'test']) {
    const files = readdirSync(inCheckout(directory), { recursive: true, encoding: 'utf8' });
    for (const file of files.map((name) => join(directory, name)))
      if (file.endsWith('.ts') && !/^test\/releases\/.+\//.test(file)) visit(file, []);
  }
  expect(importsOf('core/index.ts')).toContain('core/errors.ts');
  expect(cycles).toEqual([]);
});
