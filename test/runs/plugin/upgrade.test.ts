import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadSpecs } from '../../../client/index.js';
import { apiVersion, type ClusterSpec, outcomeOf } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { runOn } from '../../../lab/scenario/run.js';
import { createShelfCluster } from '../../../lab/shelf/cluster.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { testAdapter } from '../../../worker/index.js';
import { runLog } from '../../machines/upgrade.js';

const plugin = inCheckout('test/support/plugin/shelf.mjs');
const script = inCheckout('lab/shelf/node.sh');

/** Writes and loads a cluster file that uses the plugin's system, host and router. */
async function clusterOfPlugin(cluster: ClusterSpec, directory: string): Promise<ClusterSpec> {
  const { name, ...rest } = cluster;
  const doors = join(directory, 'doors');
  mkdirSync(doors);
  const spec = {
    ...rest,
    system: 'shelf',
    settings: { ...rest.settings, answerWithin: undefined },
    routing: { kind: 'doors', directory: doors },
    nodes: rest.nodes.map((node) => ({
      ...node,
      host: { kind: 'rack', directory: join(directory, node.id), script, user: userInfo().username },
    })),
  };
  const file = join(directory, 'of-plugin.yaml');
  writeFileSync(file, JSON.stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec }));
  const read = (await loadSpecs([file], [plugin])).clusters.get(name);
  if (!read) throw new Error('the cluster is not in its file');
  return read;
}

it("completes a run with a probe, using a plugin's system, host and router", async () => {
  const loads = join(tmpdir(), `rollgate-plugin-loads-${process.pid}`);
  const { state } = await runOn(
    {
      env: { ROLLGATE_PLUGINS: plugin, SHELF_PLUGIN_LOADS: loads },
      make: (where) => createShelfCluster(where),
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            name: 'u',
            cluster: cluster.name,
            to: '2.0.0',
            soak: '500ms',
            onFailure: 'rollback',
            probe: { writers: 2, interval: '50ms' },
          }),
        }),
    },
    {
      before: ({ cluster, directory }) => clusterOfPlugin(cluster, directory),
      after: async ({ sample, cluster }, { state: ended }) => {
        expect(outcomeOf(ended), runLog(ended)).toBe('completed');
        for (const { id } of cluster.nodes)
          expect(await sample.admin(id, 'status')).toContain('version=2.0.0\n');
        const options = {
          breakNodes: false,
          signal: new AbortController().signal,
          announce: () => undefined,
        };
        const tried = await testAdapter({ ...options, cluster, plugins: [plugin], onTried: () => undefined });
        expect(tried.filter((t) => t.kind === 'holds').length).toBeGreaterThan(3);
        expect(tried.filter((t) => t.kind === 'fails' || t.kind === 'blocked')).toEqual([]);
        const doors = readFileSync(join(sample.directory, 'doors.log'), 'utf8').trimEnd().split('\n');
        expect(doors).toHaveLength(6);
        for (const [i, line] of doors.entries()) {
          // Each node must be back in service before the next one is drained.
          if (i % 2 === 1) expect(line).toBe(doors[i - 1]?.replace('closed', 'open'));
        }
      },
    },
  );
  expect(state.run.system).toBe('shelf');
  expect(state.writes).toMatchObject({ lost: 0 });
  expect(readFileSync(loads, 'utf8')).toMatch(/worker-main\.js\n[^]*probe\/main\.js\n/);
});
