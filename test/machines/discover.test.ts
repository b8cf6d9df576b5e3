import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createEtcdMachines } from '../../lab/machines/etcd-cluster.js';
import { machineAddress, sshConfig } from '../../lab/machines/machine.js';
import { createMachineCluster } from '../../lab/machines/postgres-cluster.js';
import type { Sample } from '../../lab/scenario/run.js';
import { discoverCluster } from '../../worker/index.js';

it.each([
  { what: 'PostgreSQL', make: createMachineCluster, url: `postgres://postgres@${machineAddress(3)}:5432` },
  { what: 'etcd', make: createEtcdMachines, url: `http://${machineAddress(2)}:2379` },
] satisfies {
  what: string;
  make: (where: { name: string; directory: string }) => Promise<Sample>;
  url: string;
}[])('R-HOST-2: discovers $what from any node with minimal permissions', async ({ make, url }) => {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-discover-'));
  const sample = await make({ name: 'found', directory });
  try {
    const found = await discoverCluster({
      url: new URL(url),
      login: 'rollgate',
      sshConfig: sshConfig(),
      tls: {},
      signal: new AbortController().signal,
    });
    const { nodes, artifacts, settings } = sample.cluster;
    expect(found.decide.flat()).toEqual([]);
    expect(found.spec).toMatchObject({ artifacts, settings });
    const byId = (list: readonly { id: string }[]) => [...list].sort((a, b) => (a.id < b.id ? -1 : 1));
    expect(byId(found.spec.nodes)).toEqual(
      byId(nodes).map((node, i) => {
        const { id, address, host } = node as (typeof nodes)[number];
        const machine = {
          kind: 'ssh',
          destination: `rollgate@${machineAddress(i + 1)}`,
          config: sshConfig(),
        };
        return { id, address, host: { ...host, machine } };
      }),
    );
  } finally {
    await sample.destroy();
    await rm(directory, { recursive: true });
  }
});
