import { expect, test } from 'vitest';
import { kubectl } from '../../lab/kubernetes/commands.js';
import { withEtcdClient } from '../../lab/kubernetes/etcd.js';
import { setImage } from '../../lab/kubernetes/statefulset.js';
import { deleteWorkerPod } from '../../lab/kubernetes/worker.js';
import { all, etcdSample, expectOutcome, reach, versionsOf, waitsFor } from '../support/kubernetes/sample.js';

test("a worker from the chart waits for the template, then upgrades etcd and survives its pod's deletion", async (context) => {
  const { name, upgrade, uids } = await etcdSample(context, 'main');
  const before = await uids();
  const handle = await upgrade();
  await reach(handle, waitsFor('template-updated'));
  expect(await uids()).toBe(before);

  const client = await withEtcdClient(name, async () => {
    await setImage(name, 'etcd:v3.6.16');
    await reach(handle, ({ nodes }) => nodes.some(({ swappedAt }) => swappedAt));
    await deleteWorkerPod(name);
    expect((await expectOutcome(handle, 'completed')).followUps).toBeUndefined();
  });

  expect(client).toMatchObject({ lost: 0, leaderChanges: 1 });
  expect(await versionsOf(name)).toEqual(all('3.6.16'));
  expect(await kubectl('get', 'pods', '-o', 'name')).not.toContain('rollgate-check-main');
  expect(await kubectl('get', 'lease', `rollgate-${name}`, '-o', 'jsonpath={.spec.holderIdentity}')).toBe('');
  expect(await kubectl('-n', name, 'exec', `${name}-0`, '--', 'find', '/var/lib/rollgate')).toContain(
    'summary.json',
  );
  expect(await (await fetch(`http://${name}.${name}.svc:9464/metrics`)).text()).toContain('temporal_');
});
