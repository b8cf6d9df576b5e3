import type { RunHandle } from '../../client/index.js';
import { type ClusterSpec, isOver, type RunState, valueOf } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { poll } from '../../adapters/util/poll.js';
import { prepareGoTool } from '../etcd/binaries.js';
import { imageName, namespace } from '../kubernetes/commands.js';
import { createEtcdSet, withEtcdClient } from '../kubernetes/etcd.js';
import { setImage } from '../kubernetes/statefulset.js';
import { createVaultSet, vaultVersions } from '../kubernetes/vault.js';
import { clusterYaml, deleteWorkerPod, discover, installWorkers } from '../kubernetes/worker.js';
import { statusOrNothing } from '../worker-process.js';
import { printChecks, printHeading } from './print.js';
import type { DemoStage } from './stage.js';

/**
 * Demonstrates upgrading and downgrading etcd, and upgrading Vault, as StatefulSets. The demo acts as the owner of the
 * templates, and deletes the worker's pod once in each run.
 */
export async function playKubernetes(stage: DemoStage): Promise<boolean> {
  console.log('  These addresses are reachable only from within: lab/kubernetes/lab.sh shell');
  printHeading(`Two StatefulSets with three pods each: etcd 3.5.35 and Vault ${vaultVersions[0]}`);
  await createEtcdSet('etcd');
  const vault = await createVaultSet('vault');
  printHeading(`rollgate discover k8s://${namespace}/etcd, with "rollback: wait" added`);
  const etcd = await discover('etcd', { host: { rollback: 'wait' } });
  console.log(clusterYaml(etcd).trimEnd().replace(/^/gm, '  '));
  printHeading('helm install rollgate charts/rollgate-worker');
  await installWorkers([etcd, vault.cluster], {
    secrets: vault.secrets,
    mounts: { '/opt/checker': (await prepareGoTool('linearizability')).program },
    values: { env: [{ name: 'ROLLGATE_HISTORY_CHECKER', value: '/opt/checker' }] },
  });

  for (const [to, accept] of [
    ['3.6.16', ['v2-unchecked']],
    ['3.5.35', []],
  ] as const) {
    const results: boolean[] = [];
    const { acknowledged, failed, lost } = await withEtcdClient('etcd', async () =>
      results.push(await upgrade(stage, etcd, `etcd:v${to}`, { to, accept })),
    );
    results.push(
      printChecks([
        [
          lost === 0,
          `Independent client: ${acknowledged} writes acknowledged, ${lost} lost, ${failed} failed`,
        ],
      ]),
    );
    if (results.includes(false)) return false;
  }
  return upgrade(stage, vault.cluster, `vault:${vaultVersions[1]}`, { to: vaultVersions[1] });
}

async function upgrade(
  stage: DemoStage,
  cluster: ClusterSpec,
  image: string,
  settings: object,
): Promise<boolean> {
  const { client } = stage;
  const { name } = cluster;
  const spec = RollingUpgradeSpec.parse({
    name,
    cluster: name,
    soak: '1s',
    switch: { burnIn: '2s' },
    probe: { writers: 4 },
    ...settings,
  });
  const plan = await stage.show(() => client.plan(cluster, spec));
  const readTerm = async (): Promise<number> => {
    const [group] = (await client.inspect(cluster)).groups;
    return (group && valueOf(group.epoch)) ?? NaN;
  };
  const firstTerm = await readTerm();
  printHeading(`Changing ${name} to version ${spec.to} while four clients write continuously`);
  const handle = await client.start({ cluster, upgrade: spec, expectPlan: plan.hash });
  const faults: RunState['faults'] = [];
  const intervene = async (): Promise<void> => {
    if (!(await reaches(handle, ({ selection }) => selection?.awaitsOwner === true))) return;
    console.log(`  → kubectl set image statefulset/${name} server=${imageName(image)}`);
    await setImage(name, image);
    if (!(await reaches(handle, ({ nodes }) => nodes.some((node) => node.swappedAt !== undefined)))) return;
    console.log("  ✗ Deleting the worker's pod");
    faults.push({
      kind: 'worker pod deleted',
      during: 'the replacement of the first pod',
      at: new Date().toISOString(),
    });
    await deleteWorkerPod();
  };
  const onBlocked = async (): Promise<void> => {
    await handle.abort();
  };
  const [passed] = await Promise.all([
    stage.follow(handle, { expected: 'completed', kills: 1, faults, onBlocked }),
    intervene(),
  ]);
  const changes = (await readTerm()) - firstTerm;
  return printChecks([[changes === 1, `Leader changes: ${changes}`]]) && passed;
}

/** Returns false if the run ends first. */
async function reaches(handle: RunHandle, isReached: (state: RunState) => boolean): Promise<boolean> {
  const state = await poll(
    () => statusOrNothing(handle),
    (s) => s !== undefined && (isOver(s) || isReached(s)),
    { pollMs: 200 },
  );
  return state !== undefined && !isOver(state);
}
