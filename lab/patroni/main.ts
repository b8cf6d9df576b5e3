import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { apiVersion } from '../../core/index.js';
import { createPatroniCluster } from './cluster.js';

/*
 * Starts a Patroni cluster for manual experiments and runs a command with the cluster file's path in
 * `$CLUSTER`:
 *
 * lab/machines/with-machines.sh 3 node dist/lab/patroni/main.js bash
 */
const [command = 'bash', ...args] = process.argv.slice(2);
const directory = mkdtempSync(join(tmpdir(), 'rollgate-patroni-'));
try {
  const { cluster } = await createPatroniCluster({ name: 'orders', directory });
  const file = join(directory, 'cluster.yaml');
  const { name, ...spec } = cluster;
  writeFileSync(file, stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec }));
  console.error(`the cluster is ready: ${file}`);
  const env = { ...process.env, CLUSTER: file };
  const [code] = (await once(spawn(command, args, { stdio: 'inherit', env }), 'exit')) as [number | null];
  process.exitCode = code ?? 1;
} finally {
  rmSync(directory, { recursive: true });
}
