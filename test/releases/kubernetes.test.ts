import { expect, it } from 'vitest';
import type { EffectContext } from '../../core/index.js';
import type { Api } from '../../adapters/hosts/kubernetes/api.js';
import { createLock, readState } from '../../adapters/hosts/kubernetes/lease.js';
import type { PodNode } from '../../adapters/hosts/kubernetes/objects.js';
import { KubernetesHostSettings } from '../../adapters/hosts/kubernetes/settings.js';
import { ofRelease, readJson } from './release.js';

const [store, etcd] = ['registry.example.com/store:1.1', 'lab.invalid/etcd:v3.6.16'];

it.each([
  {
    release: '1a2bcf69',
    statefulSet: 'store',
    previous: { '1.0': 'registry.example.com/store:1.0' },
    run: { checked: { 'store-1': store }, target: { image: store, method: 'evict' }, stop: { uid: 'uid-3' } },
  },
  {
    release: 'd07e0bda',
    statefulSet: 'etcd',
    previous: { '3.5.35': 'lab.invalid/etcd:v3.5.35' },
    run: { checked: { 'etcd-1': etcd }, target: { image: etcd, method: 'evict' }, readyPods: 3 },
  },
] as const)(
  'R-KEEP-2: the Lease of $release keeps its lock, progress and fencing token',
  async ({ release, statefulSet, previous, run }) => {
    const lease = readJson(ofRelease(release, 'records/kubernetes/lease.json')) as {
      metadata: { name: string };
      spec: { holderIdentity: string };
    };
    const runId = lease.spec.holderIdentity;
    const api = ((path) =>
      Promise.resolve({ body: path.endsWith(`/leases/${lease.metadata.name}`) ? lease : undefined })) as Api;
    const settings = KubernetesHostSettings.parse({ kind: 'kubernetes', namespace: 'default', statefulSet });
    const bind = (ctx: EffectContext): PodNode => ({ id: `${statefulSet}-1`, settings, api, ctx });
    const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId };

    expect(await readState(bind(ctx))).toMatchObject({ holder: { runId }, previous, run });
    await expect(createLock(bind).claim({ ...ctx, token: 1 })).rejects.toMatchObject({
      code: 'EFFECT_OVERTAKEN',
    });
  },
);
