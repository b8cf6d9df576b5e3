import { chown, copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeSpec } from '../../core/index.js';
import { layoutOf } from '../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../adapters/hosts/local/run-as.js';
import { ifExists } from '../../adapters/util/errors.js';
import { freePort } from '../free-port.js';
import { newReachableDirectory } from '../artifact-cache.js';
import { preparePostgres, type SampleVersion } from './binaries.js';
import { clusterDocument, sampleNode, sampleSpec } from './configuration.js';
import { openSampleCluster, type SampleCluster, until } from './sample-cluster.js';
import { replicationOf } from './spare-nodes.js';

interface EmptyDestinationOptions {
  readonly name: string;
  readonly nodes: number;
  /** Defaults to 18.4. */
  readonly version?: SampleVersion | undefined;
  /** Defaults to a new temporary directory. */
  readonly directory?: string | undefined;
}

/**
 * Creates empty PostgreSQL nodes (`new-1`, …) as the target of a major upgrade with `copy.from:
 * standby`.
 */
export async function createEmptyDestination(
  source: SampleCluster,
  options: EmptyDestinationOptions,
): Promise<SampleCluster> {
  const directory = options.directory ?? (await newReachableDirectory('rollgate-sample-'));
  const nodes: NodeSpec[] = [];
  for (let i = 1; i <= options.nodes; i++) nodes.push(sampleNode(`new-${i}`, await freePort(), directory));
  for (const layout of nodes.map(layoutOf)) {
    await mkdir(layout.directory, { recursive: true, mode: 0o755 });
    const owner = await resolveOwner(layout);
    if (owner) await chown(layout.directory, owner.uid, owner.gid);
  }
  const { version = '18.4' } = options;
  const artifacts = { [version]: await preparePostgres(version) };
  const spec = sampleSpec({ name: options.name, directory, nodes, artifacts });
  const settings = { ...spec.settings, replication: await replicationOf(source.directory) };
  await copyFile(join(source.directory, 'password'), join(directory, 'password'));
  await writeFile(join(directory, 'cluster.yaml'), clusterDocument({ ...spec, settings }));
  const sample = await openSampleCluster(directory);
  return {
    ...sample,
    async destroy() {
      for (const node of nodes)
        await until(`no copy job is running on ${node.id}`, async () => (await killCopy(node)) === 0);
      await sample.destroy();
    },
  };
}

/** Returns the directory, next to the data directory, in which rollgate copies and upgrades the standby. */
export const upgradeWorkDir = (node: NodeSpec): string => `${layoutOf(node).dataDir}.rollgate-major`;

/** Simulates a power failure by killing the copy job and its servers. Returns how many were running. */
export async function killCopy(node: NodeSpec): Promise<number> {
  let killed = 0;
  for (const file of ['job/pid', 'old/postmaster.pid', 'new/postmaster.pid']) {
    const pid = parseInt((await ifExists(readFile(join(upgradeWorkDir(node), file), 'utf8'))) ?? '', 10);
    // The PID may have been reused by another process.
    const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (!command.includes(upgradeWorkDir(node))) continue;
    const children = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8').catch(() => '');
    for (const target of [-pid, pid, ...children.split(' ').filter(Boolean).map(Number)]) {
      try {
        process.kill(target, 'SIGKILL');
      } catch {
        // The process has already exited, or is not a process group leader.
      }
    }
    killed++;
  }
  return killed;
}
