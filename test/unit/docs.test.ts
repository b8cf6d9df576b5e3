import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { inCheckout } from '../../lab/checkout.js';

const pages = execFileSync('git', ['ls-files', '*.md'], { cwd: inCheckout(), encoding: 'utf8' })
  .trim()
  .split('\n');
const file =
  /`((?:core|workflows|activities|shell|systems|hosts|routers|compat|registry|temporal|probe|report|trains|discovery|conformance|worker|client|lab|test|docs)\/[\w./-]+)`/g;
const link = /\]\(([^)#:]+)(?:#[^)]*)?\)/g;

it.each(pages)('every file referenced in %s exists', (page) => {
  const text = readFileSync(inCheckout(page), 'utf8');
  const named = [
    ...[...text.matchAll(file)].map((m) => m[1] ?? ''),
    ...[...text.matchAll(link)].map((m) => join(dirname(page), m[1] ?? '')),
  ];
  expect(named.filter((path) => !existsSync(inCheckout(path)))).toEqual([]);
});
