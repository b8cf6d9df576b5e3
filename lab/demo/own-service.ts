import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { chaptersOf } from '../../core/pipeline/chapter.js';
import { PipelineSpec } from '../../core/pipeline/spec.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { VersionSwitchSpec } from '../../core/kinds/version-switch/spec.js';
import { prepareGoTool } from '../etcd/binaries.js';
import type { PlannedFault } from '../faults.js';
import { createShelfCluster, type ShelfCluster } from '../shelf/cluster.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const kills: readonly PlannedFault[] = [
  { activity: 'settlePrimary', at: 'after', nth: 1 },
  { activity: 'changeLevel', at: 'after', nth: 1 },
];

/**
 * Demonstrates a pipeline on shelf, the sample custom service, with five nodes under load and two worker
 * kills. The pipeline upgrades to release 2, switches all nodes to new behavior (feature level 2) at one Raft
 * log entry, and upgrades to release 3, which drops the old behavior.
 */
export async function playOwnService(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  const onProgress = (line: string): void => console.log(`  ${line}`);
  printHeading('shelf 1.0.0: a five-node custom service with a shell script as its adapter');
  const { program } = await prepareGoTool('linearizability', onProgress);
  const sample = await createShelfCluster({ directory: join(work, 'cluster'), nodes: 5, onProgress });
  stage.onCleanup(() => sample.destroy());
  const { cluster } = sample;
  for (const node of cluster.nodes) console.log(`  ${node.id}  ${node.address}`);
  stage.plan(kills, { ROLLGATE_HISTORY_CHECKER: program });

  const common = { cluster: cluster.name, soak: '500ms', probe: { writers: 2, interval: '50ms' } } as const;
  const upgradeTo = (to: string) => ({
    cluster,
    upgrade: RollingUpgradeSpec.parse({ ...common, name: `release-${to.charAt(0)}`, to }),
  });
  const versionSwitch = VersionSwitchSpec.parse({ ...common, name: 'level-2', to: '2' });
  const first = upgradeTo('2.0.0');
  const stages = [first, { cluster, versionSwitch }, upgradeTo('3.0.0')];
  const names = ['release-2', 'level-2', 'release-3'];
  const pipeline = PipelineSpec.parse({ name: 'new-etags', cluster: cluster.name, stages: names });

  printHeading(
    'Three-stage pipeline: upgrade to release 2, switch to feature level 2, then upgrade to release 3, which requires that level',
  );
  await stage.show(() => client.plan(cluster, first.upgrade));
  const handle = await client.startPipeline({ cluster, pipeline, stages });
  const passed = await stage.follow(handle, { expected: 'completed', kills: kills.length });
  const switches = chaptersOf(await handle.result()).flatMap((run) => run.switches);
  return passed && (await showSwitch(sample, switches[0]?.position?.offset));
}

/** Replays one node's Raft log in a separate process and checks that the switch is at the reported index. */
async function showSwitch(sample: ShelfCluster, reported: number | undefined): Promise<boolean> {
  printHeading('Replaying the Raft log of n5 with release 2 in a separate process');
  await sample.node('n5', 'stop');
  const replay = async (...args: string[]): Promise<string> => {
    const data = ['replay', '--data', join(sample.directory, 'n5', 'data'), ...args];
    return (await promisify(execFile)(sample.program('2.0.0'), data, { maxBuffer: 2 ** 26 })).stdout;
  };
  const [, replayed] = /^index=(\d+) level=2$/m.exec(await replay()) ?? [];
  const index = Number(replayed);
  const entries = await replay('--entries', `${index - 2}-${index + 2}`, '--until', String(index + 2));
  console.log(entries.replace(/^/gm, '  '));
  const passed = reported === index;
  console.log(
    `${passed ? '✓' : '✗'} Raft index of the version switch: ${replayed ?? 'none'} in the replayed log, ${reported ?? 'none'} in the report`,
  );
  return passed;
}
