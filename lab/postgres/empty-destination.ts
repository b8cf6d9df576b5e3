import { chown, copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeSpec } from '../../core/index.js';
import { layoutOf } from '../../hosts/local/layout.js';
import { ownerOf } from '../../hosts/local/run-as.js';
import { ifExists } from '../../util/errors.js';
import { freePort } from '../free-port.js';
import { newReachableDirectory } from '../kept-artifact.js';
import { preparePostgres } from './binaries.js';
import { clusterDocument, sampleNode, sampleSpec } from './configuration.js';
import { openSampleCluster, type SampleCluster, until } from './sample-cluster.js';
import { replicationOf } from './spare-nodes.js';

interface EmptyDestinationOptions {
  readonly name: string;
  readonly nodes: number;
  /** Default: a new one below the temporary directory. */
  readonly directory?: string | undefined;
}

/** Nodes for 18.4 with a directory and nothing in it, `new-1`, …: what a start from a standby of `source` makes a cluster of. */
export async function createEmptyDestination(
  source: SampleCluster,
  options: EmptyDestinationOptions,
): Promise<SampleCluster> {
  const directory = options.directory ?? (await newReachableDirectory('rollgate-sample-'));
  const nodes: NodeSpec[] = [];
  for (let i = 1; i <= options.nodes; i++) nodes.push(sampleNode(`new-${i}`, await freePort(), directory));
  for (const layout of nodes.map(layoutOf)) {
    await mkdir(layout.directory, { recursive: true, mode: 0o755 });
    const owner = await ownerOf(layout);
    if (owner) await chown(layout.directory, owner.uid, owner.gid);
  }
  const artifacts = { '18.4': await preparePostgres('18.4') };
  const spec = sampleSpec({ name: options.name, directory, nodes, artifacts });
  const settings = { ...spec.settings, replication: await replicationOf(source.directory) };
  await copyFile(join(source.directory, 'password'), join(directory, 'password'));
  await writeFile(join(directory, 'cluster.yaml'), clusterDocument({ ...spec, settings }));
  const sample = await openSampleCluster(directory);
  return {
    ...sample,
    async destroy() {
      for (const node of nodes)
        await until(`no copy works on ${node.id}`, async () => (await killCopy(node)) === 0);
      await sample.destroy();
    },
  };
}

/** Where a start from a standby works on a node, beside its data. */
export const workOf = (node: NodeSpec): string => `${layoutOf(node).dataDir}.rollgate-major`;

/** As a loss of power does: SIGKILL to the job there, and to the servers on the copy. @returns how many of them ran */
export async function killCopy(node: NodeSpec): Promise<number> {
  let killed = 0;
  for (const file of ['job/pid', 'old/postmaster.pid', 'new/postmaster.pid']) {
    const pid = parseInt((await ifExists(readFile(join(workOf(node), file), 'utf8'))) ?? '', 10);
    // Its number may be another one's by now.
    const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (!command.includes(workOf(node))) continue;
    const children = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8').catch(() => '');
    for (const each of [-pid, pid, ...children.split(' ').filter(Boolean).map(Number)]) {
      try {
        process.kill(each, 'SIGKILL');
      } catch {
        // It has ended by itself, or leads no group.
      }
    }
    killed++;
  }
  return killed;
}
