import { expect, it } from 'vitest';
import type { ClusterSpec, ToolRun } from '../../../../core/index.js';
import type { AdapterDependencies } from '../../../../adapters/systems/program/adapter.js';
import { createSeeding } from '../../../../adapters/systems/program/seed/facet.js';

it.each([
  ['convert', 'standalone'],
  ['verify', 'cluster'],
] as const)('%s fails until a risk from the full inspection is acknowledged', async (operation, format) => {
  const risk = { code: 'LEGACY_KEYS', message: 'old keys', remedy: 'Rewrite them.', acceptAs: 'legacy-keys' };
  const responses: Record<string, string> = {
    inspect: JSON.stringify({ format, digest: 'abc', obstacles: [risk] }),
    seed: '{}',
  };
  const run = ({ args }: ToolRun) =>
    Promise.resolve({ code: 0, stdout: responses[args.at(-1) ?? ''] ?? 'abc', stderr: '' });
  const host = () => ({ exec: { run }, lock: { claim: () => Promise.resolve() } });
  const facet = createSeeding({ host } as unknown as AdapterDependencies, () => expect.unreachable());
  const nodes = [{ id: 'a', address: 'a:1', host: {} }];
  const cluster = { nodes, settings: { adapter: ['/adapter'], process: 'store' } } as unknown as ClusterSpec;
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
  for (const accept of [undefined, ['other']])
    await expect(facet[operation](cluster, 'a', ctx, accept)).rejects.toMatchObject({
      code: 'COPIES_DIFFER',
    });
  await facet[operation](cluster, 'a', ctx, ['legacy-keys']);
});
