import { expect, it } from 'vitest';
import type { EffectContext } from '../../core/index.js';
import type { Api } from '../../adapters/hosts/kubernetes/api.js';
import { createLock, readState } from '../../adapters/hosts/kubernetes/lease.js';
import type { PodNode } from '../../adapters/hosts/kubernetes/objects.js';
import { KubernetesHostSettings } from '../../adapters/hosts/kubernetes/settings.js';
import { ofRelease, readJson } from './release.js';

it('R-KEEP-2: the Lease of 1a2bcf69 keeps its lock, progress and fencing token', async () => {
  const lease = readJson(ofRelease('1a2bcf69', 'records/kubernetes/lease.json')) as {
    metadata: { name: string };
    spec: { holderIdentity: string };
  };
  const runId = lease.spec.holderIdentity;
  const api = ((path) =>
    Promise.resolve({ body: path.endsWith(`/leases/${lease.metadata.name}`) ? lease : undefined })) as Api;
  const settings = KubernetesHostSettings.parse({
    kind: 'kubernetes',
    namespace: 'default',
    statefulSet: 'store',
  });
  const bind = (ctx: EffectContext): PodNode => ({ id: 'store-1', settings, api, ctx });
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId };
  const image = 'registry.example.com/store:1.1';

  expect(await readState(bind(ctx))).toMatchObject({
    holder: { runId },
    previous: { '1.0': 'registry.example.com/store:1.0' },
    run: { checked: { 'store-1': image }, target: { image, method: 'evict' }, stop: { uid: 'uid-3' } },
  });
  await expect(createLock(bind).claim({ ...ctx, token: 1 })).rejects.toMatchObject({
    code: 'EFFECT_OVERTAKEN',
  });
});
