import { nodeSpec } from '../../core/index.js';
import { createLocalHost } from '../../adapters/hosts/local/host.js';
import { launch } from '../../adapters/systems/etcd/launch.js';
import { waitUntil } from '../../adapters/util/poll.js';
import { createEtcdSampleCluster } from '../etcd/cluster.js';
import { isHealthy } from '../etcd/inspect.js';
import type { EtcdSampleCluster } from '../etcd/sample-cluster.js';
import { sampleContext } from '../postgres/sample-cluster.js';
import { runEtcdScenario } from '../scenario/etcd.js';
import { type Figures, figuresOf, formatComparison, measureScript, probeSettings } from './baseline.js';
import { requireCompleted, withoutFaults, withTemporal } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);
const version = '3.6.16';

/** Compares rollgate's upgrade of three etcd members with a plain script. */
export async function benchEtcd(): Promise<void> {
  const results = { script: new Array<Figures>(), rollgate: new Array<Figures>() };
  const upgrade = { soak: '0ms', probe: probeSettings };
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) {
      results.script.push(await measureScript(createEtcdSampleCluster, plainUpgrade));
      results.rollgate.push(
        figuresOf(requireCompleted(await runEtcdScenario({ ...withoutFaults, upgrade }))),
      );
      console.error(`round ${round}: ${JSON.stringify([results.script.at(-1), results.rollgate.at(-1)])}`);
    }
  });
  console.log(`Write gap\n${formatComparison('gapMs', results)}`);
  console.log(`Time to upgrade three members\n${formatComparison('tookMs', results)}`);
}

/** Restarts each member on the new version, the leader last. etcd transfers the leadership when it is stopped. */
async function plainUpgrade(sample: EtcdSampleCluster): Promise<void> {
  const { cluster } = sample;
  const leader = await sample.leader();
  for (const id of [...cluster.nodes.map((n) => n.id).filter((id) => id !== leader), leader]) {
    const node = nodeSpec(cluster, id);
    await sample.stop([id]);
    const { software } = createLocalHost()(node);
    await software.install(version, cluster.artifacts[version], launch(cluster, id), sampleContext);
    await sample.start(id);
    if (!(await waitUntil(() => isHealthy(node.address), { pollMs: 50, timeoutMs: 60_000 })))
      throw new Error(`${id} did not become healthy`);
  }
}
