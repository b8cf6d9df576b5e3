import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../lab/checkout.js';
import { createUserProject } from './user-project.js';

it('R-KEEP-1: a plugin compiles with codes and risk names that are not in the catalog', async () => {
  const project = createUserProject();
  onTestFinished(() => project.remove());
  const file = join(project.directory, 'codes.mts');
  writeFileSync(
    file,
    `import 'rollgate';
    import 'rollgate/worker';
    import type { Obstacle, Refusal, RunFailure, StopSafety } from 'rollgate/core';
    const blocker = { code: 'SHELF_FULL', message: '', remedy: '', acceptAs: 'full-shelf', at: '' };
    export const reported: [Obstacle, Refusal, RunFailure] = [blocker, blocker, blocker];
    export const stopRisk: StopSafety['window'] = { name: 'last-shelf', risk: '', borrow: [] };`,
  );
  expect(await project.compile(file)).toBe('');
});

// The compiler can expand `Code` or `RiskName` in an inferred type, which would then reject custom names.
it('R-KEEP-1: no published declaration lists the built-in names', () => {
  const expanded = readdirSync(inCheckout('dist'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.d.ts') && !/^(client\/codes|lab)\//.test(path))
    .filter((path) =>
      /"(VAULT_TOKEN_TTL|short-token-ttl)"/.test(readFileSync(inCheckout('dist', path), 'utf8')),
    );
  expect(expanded).toEqual([]);
});
