import { afterEach, beforeEach, expect, test } from 'vitest';
import { identityKey } from '../../../../core/identity.js';
import type { EffectContext, NodeSpec } from '../../../../core/index.js';
import { floatingObstacles } from '../../../../adapters/hosts/installed/floating.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createNodeBinder } from '../../../../adapters/hosts/installed/node.js';
import { pacemakerObstacles } from '../../../../adapters/hosts/installed/pacemaker.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r-1' };
let stub: StubHost;
let node: NodeSpec;
beforeEach(() => {
  stub = createStubHost();
  node = installedNode(stub, 'data', 'db');
});
afterEach(() => stub.remove());

test('R-SAFE-4: only the pinned host is changed, even if another has the same machine ID', async () => {
  const host = createInstalledHost();
  stub.write('data/file', 'before');
  const [machineId, mac] = (await host(node).lifecycle.identify?.(ctx))?.split(' ') ?? [];
  const write = (pinned: string) =>
    host(node).files.write('file', 'after', {
      ...ctx,
      identities: { [identityKey(node)]: { host: pinned } },
    });
  for (const other of [`${machineId} 02:ff:ff:ff:ff:01`, `another ${mac}`]) {
    await expect(write(other)).rejects.toMatchObject({ code: 'IDENTITY_CHANGED' });
    expect(stub.read('data/file')).toBe('before');
  }
  // One of its interfaces has been removed.
  await write(`${machineId} 02:ff:ff:ff:ff:01 ${mac}`);
  expect(stub.read('data/file')).toBe('after');
});

test.each([
  { what: 'the first address', address: '192.0.2.1', floats: false },
  { what: 'an added address', address: '192.0.2.100', floats: true },
  { what: 'a static alias', address: '192.0.2.100', network: 'Address=192.0.2.100/32', floats: false },
  { what: 'a DNS name of the primary role', address: 'primary.db.service.consul', floats: true },
  { what: 'a host that is named after its role', address: 'pg-master.example.com', floats: false },
  { what: 'another DNS name', address: 'db-1.forward.example.com', floats: false },
  { what: 'the name in reverse DNS', address: 'master-1.example.com', floats: false },
  { what: 'a CNAME of a role', address: 'db.example.com', canonical: 'primary.db.consul', floats: true },
  { what: 'a CNAME of the host', address: 'db.example.com', canonical: 'pg-master.lan', floats: false },
  { what: 'a second network', address: '198.51.100.1', floats: false },
  {
    what: 'an address of keepalived',
    address: '198.51.100.1',
    keepalived: 'virtual_ipaddress {\n198.51.100.1/24\n}',
    floats: true,
  },
  {
    what: 'the source address of keepalived',
    address: '192.0.2.1',
    keepalived: 'virtual_ipaddress { 192.0.2.100 }\nunicast_src_ip 192.0.2.1',
    floats: false,
  },
])(
  'R-PLAN-5: $what counts as floating: $floats',
  async ({ address, canonical = address, network = '', keepalived = '', floats }) => {
    stub.stand(
      'ip',
      `printf '2: %s scope global\\n' 'eth0 inet 192.0.2.1/24' 'eth0 inet 192.0.2.100/32' 'eth1 inet 198.51.100.1/24'`,
    );
    stub.stand('grep', `case "$*" in */etc/network/*) echo '${network}' ;; esac`);
    stub.stand('uname', 'echo pg-master');
    stub.stand('getent', `case $2 in [a-z]*) echo 192.0.2.1 STREAM ${canonical} ;; esac`);
    stub.stand('hostname', 'echo master-1.example.com');
    stub.stand('cat', `echo '${keepalived}'`);
    expect(await floatingObstacles(createNodeBinder()(node, ctx), `${address}:5432`)).toMatchObject(
      floats ? [{ code: 'FLOATING_ADDRESS', remedy: /192\.0\.2\.1\b/ }] : [],
    );
  },
);

const database = '<primitive id="db" class="ocf" type="pgsqlms"/>';
test.each([
  ['manages the server', `echo '${database}<nvpair name="maintenance-mode" value="false"/>'`, true],
  ['cannot be queried', 'exit 4', true],
  ['is in maintenance mode', `echo '${database}<nvpair name="maintenance-mode" value="true"/>'`, false],
  ['manages only a virtual IP', `echo '<primitive id="ip" class="ocf" type="IPaddr2"/>'`, false],
])('R-PLAN-5: a Pacemaker that %s', async (_, cibadmin, isRejected) => {
  stub.stand('systemctl');
  stub.stand('cibadmin', cibadmin);
  const found = await pacemakerObstacles(createNodeBinder()(node, ctx));
  expect(found.map((o) => [o.code, o.acceptAs])).toEqual(isRejected ? [['RESOURCE_MANAGER', undefined]] : []);
});
