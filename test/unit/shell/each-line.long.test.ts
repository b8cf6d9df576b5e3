import {
  chmodSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { hostScriptTests } from '../../../lab/tests/parts.js';
import { runVitest } from '../../support/vitest.js';
import { marked } from '../../support/machines/marked.js';
import { scriptDirectories, sourceDirectories } from '../../../lab/source-directories.js';

test('every line of the programs that run on other machines has run on the desk', async () => {
  const copy = mkdtempSync(join(tmpdir(), 'rollgate-lines-'));
  try {
    // Some run as another user.
    chmodSync(copy, 0o755);
    const log = join(copy, 'lines-that-ran');
    writeFileSync(log, '');
    chmodSync(log, 0o666);
    for (const entry of [
      ...sourceDirectories,
      'lab',
      'test',
      'tsconfig.build.json',
      'package.json',
      'tsconfig.json',
      'vitest.config.ts',
    ]) {
      const isWanted = (path: string): boolean => !/\/test\/(?:histories|releases|full|runs)$/.test(path);
      cpSync(inCheckout(entry), join(copy, entry), { recursive: true, filter: isWanted });
    }
    symlinkSync(inCheckout('node_modules'), join(copy, 'node_modules'));
    const programs = scriptDirectories.flatMap((room) =>
      readdirSync(join(copy, room), { recursive: true, encoding: 'utf8' })
        .filter((path) => path.endsWith('.sh'))
        .map((path) => `${room}/${path}`),
    );
    const lines = programs.flatMap((name) => {
      const program = marked(readFileSync(join(copy, name), 'utf8'), name, log);
      writeFileSync(join(copy, name), program.text);
      return program.lines.map((line) => `${name}:${line}`);
    });
    const { code, output } = await runVitest(copy, ['--project=unit', ...hostScriptTests]);
    expect(code, output).toBe(0);
    const idle = (): string[] => {
      const ran = new Set(readFileSync(log, 'utf8').split('\n'));
      return lines.filter((line) => !ran.has(line));
    };
    // Errands end a moment after the tests that have set them.
    for (let i = 0; i < 100 && idle().length > 0; i++) await sleep(100);
    expect(lines.length).toBeGreaterThan(300);
    expect(idle()).toEqual([]);
  } finally {
    // They may still write into the log.
    await until('the copy is removed', () => rm(copy, { recursive: true, force: true }).then(() => true));
  }
});
