import { asObstacle } from '../../../../core/as-obstacle.js';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeSpec,
  nodeSpec,
  type Obstacle,
  RollgateError,
} from '../../../../core/index.js';
import type { StorageFacet } from '../../../../core/ports/storage.js';
import { loadScript } from '../../../shell/load-script.js';
import { runScript } from '../server/job.js';
import { shadowName } from '../server/objects.js';
import { isManaged } from '../server/sessions.js';
import type { StorageDependencies } from '../storage/disks.js';
import { createStorage } from '../storage/storage.js';
import type { PatroniClient } from './client.js';
import { ignoreSlots } from './ignore-slots.js';
import { readDynamicConfig } from './dynamic-config.js';
import { isStrict } from './status.js';
import { dataDirOf } from './patronictl.js';

type Dependencies = StorageDependencies & { readonly client: PatroniClient };

const findRewindScript = loadScript(import.meta.url, './find-rewind.sh');
/** Patroni would drop the shadow's slot unless `ignore_slots` lists it. */
const slots = { names: [shadowName], type: 'physical' } as const;

/**
 * Patroni must ignore rollgate's replication slot, and must not run `pg_rewind` between nodes whose settings
 * differ.
 */
export function storageUnderPatroni(deps: Dependencies): StorageFacet {
  const { client } = deps;
  // In strict mode, Patroni sets `synchronous_standby_names` to `*` while no replica is available.
  const base = createStorage(
    deps,
    async (cluster) => isManaged(cluster) && isStrict(await readDynamicConfig(client, cluster)),
  );
  const setIgnored = async (cluster: ClusterSpec, node: string, isIgnored: boolean, ctx: EffectContext) => {
    // This throws if a newer activity attempt has started, which Patroni cannot check.
    await deps.host(nodeSpec(cluster, node)).lock.claim(ctx);
    await ignoreSlots(client, cluster, slots, isIgnored);
  };
  return {
    ...base,
    async inspect(cluster, nodes, ctx) {
      const prospect = await base.inspect(cluster, nodes, ctx);
      if (!isManaged(cluster)) return prospect;
      const checkRewind = async (): Promise<Obstacle[]> => {
        const views = await Promise.all(nodes.map((change) => base.look(cluster, change, ctx)));
        // `use_pg_rewind` may be enabled again once the change is finalized.
        return views.every((v) => v.serves === 'new' && !v.hasOther)
          ? []
          : rewindObstacles(deps, cluster, cluster.nodes, ctx);
      };
      const rewinding = await checkRewind().catch((error: unknown) => [asObstacle(error)]);
      return { ...prospect, obstacles: [...prospect.obstacles, ...rewinding] };
    },
    async export(cluster, change, ctx) {
      if (isManaged(cluster)) await setIgnored(cluster, change.node, true, ctx);
      return base.export(cluster, change, ctx);
    },
    async cutOver(cluster, change, use, ctx) {
      // Patroni's settings must never block a rollback. This node's Patroni is stopped, so only the others
      // are checked.
      if (isManaged(cluster) && use === 'new' && (await base.look(cluster, change, ctx)).serves !== use) {
        const others = cluster.nodes.filter((n) => n.id !== change.node);
        const [blocker] = await rewindObstacles(deps, cluster, others, ctx);
        if (blocker) throw new RollgateError('SYSTEM_REFUSED', blocker.message, blocker.remedy);
      }
      await base.cutOver(cluster, change, use, ctx);
    },
    async drop(cluster, change, which, ctx) {
      await base.drop(cluster, change, which, ctx);
      if (!isManaged(cluster)) return;
      const views = await Promise.all(
        cluster.nodes.map(({ id }) => base.look(cluster, { node: id, to: {} }, ctx)),
      );
      // All nodes use the same slot name, so the entry stays until no node has a second copy.
      if (!views.some((view) => view.hasOther)) await setIgnored(cluster, change.node, false, ctx);
    },
  };
}

/** Reports `use_pg_rewind` in the dynamic configuration, or in the local configuration of any of `nodes`. */
async function rewindObstacles(
  { client, host }: Dependencies,
  cluster: ClusterSpec,
  nodes: readonly NodeSpec[],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const obstacle = (location: string, fix: string): Obstacle => ({
    code: 'PATRONI_REWIND',
    message: `use_pg_rewind is enabled in ${location}, so after a failover Patroni could copy pages between nodes with different storage settings`,
    remedy: `Disable use_pg_rewind until the storage change is finalized. ${fix}`,
  });
  const local = nodes.map(async (node) => {
    const script = { script: findRewindScript, args: [dataDirOf(node)] };
    const { code, stdout, stderr } = await runScript(host(node), script, ctx);
    if (code !== 0) {
      throw new RollgateError(
        'HOST_UNKNOWN',
        `could not determine whether Patroni on ${node.id} uses pg_rewind: ${stderr.trim()}`,
        `Check that Patroni is running on ${node.id} and that the PostgreSQL system user can read its configuration.`,
      );
    }
    const [file = ''] = stdout.split('\n');
    const fix = `Set "use_pg_rewind: false" in ${file}, then run patronictl reload.`;
    return file === '' ? [] : [{ ...obstacle(`${file} on ${node.id}`, fix), node: node.id }];
  });
  const [{ postgresql }, ...obstacles] = await Promise.all([readDynamicConfig(client, cluster), ...local]);
  const shared = obstacle(
    'the dynamic configuration',
    'Run: patronictl edit-config -s postgresql.use_pg_rewind=false',
  );
  // Patroni treats any nonempty string as true here, even "off".
  return [...(postgresql?.use_pg_rewind ? [shared] : []), ...obstacles.flat()];
}
