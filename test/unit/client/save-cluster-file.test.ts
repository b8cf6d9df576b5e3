import { mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { saveClusterFile } from '../../../client/cli/init/files.js';

test('replacing a cluster file keeps its permissions and follows a link', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-file-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [file, link] = [join(directory, 'orders.yaml'), join(directory, 'cluster.yaml')];
  writeFileSync(file, 'old', { mode: 0o600 });
  symlinkSync(file, link);
  await saveClusterFile({ tell: () => undefined } as never, link, 'new', true);
  expect([readFileSync(file, 'utf8'), statSync(link).mode & 0o777]).toEqual(['new', 0o600]);
});
