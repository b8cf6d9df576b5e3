import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { inCheckout } from '../checkout.js';
import { lintProse } from './linter.js';
import { sourceDirectories } from '../source-directories.js';

/* Runs textlint on the docs and on every message in the source, which includes the help and the error catalog. */

const sources = [...sourceDirectories, 'lab/demo'];
const given = process.argv.slice(2);
const pathspecs = given.length > 0 ? given : ['*.md', ':!test', ...sources];
const files = execFileSync('git', ['ls-files', '-co', '--exclude-standard', ...pathspecs], {
  cwd: inCheckout(),
  encoding: 'utf8',
})
  .split('\n')
  .filter((path) => /\.(md|ts)$/.test(path));

let problems = 0;
for (const path of files) {
  for (const problem of await lintProse(path, readFileSync(inCheckout(path), 'utf8'))) {
    console.error(problem);
    problems++;
  }
}
console.log(`textlint: checked ${files.length} files, problems: ${problems}`);
if (problems > 0 || files.length === 0) process.exitCode = 1;
