import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createScripts } from '../../../adapters/shell/scripts.js';
import { createStubHost } from '../../support/machines/stub-host.js';

test('removes a stub host while a detached process is creating files in it', async () => {
  const stub = createStubHost();
  const writer = 'n=0; while true >"$desk/file-$n"; do n=$((n + 1)); done';
  const script = `(${writer}) </dev/null >/dev/null 2>&1 & until [ -e "$desk/file-50" ]; do :; done`;
  const run = createScripts()(stub.machine).asLogin('db');
  expect(await run(script, [], { signal: new AbortController().signal })).toMatchObject({ code: 0 });
  stub.remove();
  expect(existsSync(stub.directory)).toBe(false);
});
