import { expect, it } from 'vitest';
import { findNode, nodesOf, valueOf } from '../../../../core/index.js';
import { discoverCluster } from '../../../../adapters/discovery/index.js';
import { draftCluster, SetupHosts } from '../../../../adapters/discovery/setup/index.js';
import { freePort } from '../../../../lab/free-port.js';
import { selfSigned } from '../../../support/certificate.js';
import { operatorTyping } from '../../../support/setup-context.js';
import { startSystem } from '../../../support/valkey-system.js';

const discover = (url: string, tls = {}) =>
  discoverCluster({ url: new URL(url), tls, signal: AbortSignal.timeout(60_000) });

it('finds the names in the certificates of servers that report IP addresses, and otherwise asks', async () => {
  const { sample, blockers } = await startSystem({ nodesEach: 2 });
  const tls = selfSigned(sample.directory, 'DNS:*.invalid,DNS:localhost');
  const ports = { n1: await freePort(), n2: await freePort() };
  for (const [node, port] of Object.entries(ports)) {
    const files = ['tls-cert-file', tls.cert, 'tls-key-file', tls.key, 'tls-ca-cert-file', tls.ca];
    await sample.call(node, 'CONFIG', 'SET', ...files, 'tls-port', String(port), 'tls-replication', 'yes');
  }
  const replicateAs = async (host: string): Promise<void> => {
    await sample.call('n2', 'CONFIG', 'SET', 'replica-announce-ip', host);
    await sample.call('n2', 'REPLICAOF', '127.0.0.1', String(ports.n1));
    await sample.call('n1', 'CLIENT', 'KILL', 'TYPE', 'replica');
    await expect.poll(() => sample.call('n1', 'INFO')).toContain(`ip=${host},port=${ports.n2},state=online`);
  };
  const url = `rediss://rollgate:PASSWORD@localhost:${ports.n2}`;
  const addresses = Object.values(ports).map((port) => `localhost:${port}`);

  await replicateAs('127.0.0.1');
  const { spec } = await discover(url, tls);
  expect(spec.nodes).toMatchObject(addresses.map((address) => ({ address, id: address.replace(':', '-') })));
  expect(Object.values(spec.settings['announced'] as object)).toEqual(
    Object.values(ports).map((port) => `127.0.0.1:${port}`),
  );

  await replicateAs('127.0.0.2');
  expect((await discover(url, tls)).decide[1]?.[0]).toContain(`127.0.0.2:${ports.n2}`);
  const typed: [string, string][] = [
    ['CA certificate', tls.ca],
    [`127.0.0.2:${ports.n2}`, addresses[1] ?? ''],
    ['unit', 'valkey'],
    ['unit', 'valkey'],
  ];
  const setup = { ...operatorTyping(typed, { to: '9.1.0' }), tls: { cert: tls.cert, key: tls.key } };
  const draft = await draftCluster(setup, new SetupHosts(setup), new URL(url), () => '/unused');
  const nodes = sample.cluster.nodes.map((node, i) => {
    const { id, address } = (draft.spec['nodes'] as { id: string; address: string }[])[i] ?? node;
    return { ...node, id, address };
  });
  expect(nodes.map(({ address }) => address)).toEqual(addresses);
  const settings = { ...(draft.spec['settings'] as object), ...sample.cluster.settings };
  expect(await blockers({ ...sample.cluster, nodes, settings })).toEqual([]);
});

it('verifies only the issuer of a certificate that names no host, as redis-cli does', async () => {
  const { sample, blockers } = await startSystem({ nodesEach: 2 });
  const [tls, other] = [
    selfSigned(sample.directory, 'DNS:a.invalid'),
    selfSigned(sample.directory, 'DNS:a.invalid'),
  ];
  const ports = [await freePort(), await freePort()];
  for (const [i, port] of ports.entries()) {
    const files = ['tls-cert-file', tls.cert, 'tls-key-file', tls.key, 'tls-ca-cert-file', tls.ca];
    await sample.call(
      `n${i + 1}`,
      'CONFIG',
      'SET',
      ...files,
      'tls-port',
      String(port),
      'tls-replication',
      'yes',
    );
  }
  await sample.call('n2', 'REPLICAOF', '127.0.0.1', String(ports[0]));
  await expect.poll(() => sample.call('n1', 'INFO')).toContain(`port=${ports[1]},state=online`);

  const url = `rediss://rollgate:PASSWORD@127.0.0.1:${ports[0]}`;
  await expect(discover(url, { ...tls, ca: other.ca })).rejects.toThrow('is not signed by');
  const { spec } = await discover(url, tls);
  expect(spec.settings['tls']).toEqual({ ...tls, verifyHostname: false });
  const nodes = sample.cluster.nodes.map((node, i) => ({ ...node, address: `127.0.0.1:${ports[i]}` }));
  const settings = { ...sample.cluster.settings, tls: spec.settings['tls'] };
  expect(await blockers({ ...sample.cluster, nodes, settings })).toEqual([]);
});

it('names a renamed CONFIG command as the cause, and still observes the nodes', async () => {
  const { sample, system, ctx, blockers } = await startSystem({
    nodesEach: 2,
    config: ['rename-command CONFIG ""'],
  });
  expect(await blockers()).toEqual(['COMMAND_RENAMED']);
  const view = await system.observe(sample.cluster, ctx);
  expect(nodesOf(view).map(({ role }) => valueOf(role))).toEqual(['primary', 'replica']);
  expect(findNode(view, 'n2')?.stop.verdict).toBe('unknown');
  await expect(
    discover(`redis://rollgate:PASSWORD@${sample.cluster.nodes[0]?.address ?? ''}`),
  ).rejects.toMatchObject({
    remedy: expect.stringContaining('rename-command CONFIG') as string,
  });
});

it('names a renamed FAILOVER command as the cause', async () => {
  const { blockers } = await startSystem({ nodesEach: 2, config: ['rename-command FAILOVER ""'] });
  expect(await blockers()).toEqual(['COMMAND_RENAMED']);
});
