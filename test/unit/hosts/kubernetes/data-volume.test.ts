import { expect, test } from 'vitest';
import type { SetReference, StatefulSet } from '../../../../adapters/hosts/kubernetes/objects.js';
import { setObstacles } from '../../../../adapters/hosts/kubernetes/set-checks.js';

/** Each mount is `KIND NAME PATH [ro]`. */
function codesOf(mounts: string, fields?: object): string[] {
  const rows = mounts.split(', ').map((mount) => mount.split(' '));
  const volumeMounts = rows.map(([, name, mountPath, ro]) => ({ name, mountPath, readOnly: ro === 'ro' }));
  const container = { name: 'db', volumeMounts, ...fields };
  const volumes = rows.flatMap(([kind = '', name, path]) =>
    kind === 'claim' ? [] : { name, [kind]: { path } },
  );
  const volumeClaimTemplates = rows.flatMap(([kind, name]) =>
    kind === 'claim' ? { metadata: { name } } : [],
  );
  const object = { spec: { updateStrategy: { type: 'OnDelete' }, volumeClaimTemplates } };
  const set = { object, container, template: { containers: [container], volumes } } as unknown as StatefulSet;
  return setObstacles({ settings: {} } as SetReference, set).map(({ code }) => code);
}

type Case = [mounts: string, fields?: object];

test.each<Case>([
  ['emptyDir data /db, hostPath tz /etc/localtime ro'],
  ['emptyDir store /db, hostPath tz /etc/localtime'],
  ['emptyDir data /db, claim exports /exports'],
  ['emptyDir home /home/vault, claim audit /vault/audit'],
  ['claim reference /reference ro'],
  ['claim data /data', { args: ['--data-dir', '/data2'] }],
  ['claim a /db, emptyDir b /db/etcd/', { env: [{ name: 'ETCD_DATA_DIR', value: '/db/etcd' }] }],
])('reports ephemeral data with %s', (mounts, fields = {}) => {
  expect(codesOf(mounts, fields)).toEqual(['EPHEMERAL_DATA']);
});

test.each<Case>([
  ['claim data /vault/data, claim audit /vault/audit, emptyDir home /home/vault'],
  ['persistentVolumeClaim store /var/lib/store, emptyDir empty-dir /tmp'],
  ['hostPath store /mnt/store, emptyDir tmp-data /tmp'],
  ['emptyDir data /db, claim a /db/etcd', { command: ['sh', '-c', 'exec etcd --data-dir="/db/etcd/$POD"'] }],
  ['claim a /db', { args: ['--data-dir=$(DIRECTORY)'] }],
])('accepts %s', (mounts, fields = {}) => {
  expect(codesOf(mounts, fields)).toEqual([]);
});
