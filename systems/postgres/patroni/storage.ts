import { asObstacle } from '../../../core/as-obstacle.js';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeSpec,
  nodeSpec,
  type Obstacle,
  RollgateError,
} from '../../../core/index.js';
import type { StorageFacet } from '../../../core/ports/storage.js';
import { program } from '../../../shell/load-script.js';
import { runScript } from '../server/job.js';
import { shadowName } from '../server/objects.js';
import { isManaged } from '../server/sessions.js';
import type { StorageDependencies } from '../storage/disks.js';
import { createStorage } from '../storage/storage.js';
import type { PatroniClient } from './client.js';
import { ignoreSlots } from './ignore-slots.js';
import { readShared } from './shared-settings.js';
import { isStrict } from './status.js';
import { dataDirOf } from './tool.js';

type Dependencies = StorageDependencies & { readonly client: PatroniClient };

const ownRewind = program(import.meta.url, './own-rewind.sh');
const slots = { names: [shadowName], type: 'physical' } as const;

/** A change of storage, during which Patroni, where there is one, leaves our slot alone and rewinds nobody. */
export function storageUnderPatroni(deps: Dependencies): StorageFacet {
  const { client } = deps;
  // In strict mode it writes * while it has no replica to name.
  const own = createStorage(
    deps,
    async (cluster) => isManaged(cluster) && isStrict(await readShared(client, cluster)),
  );
  const ignore = async (cluster: ClusterSpec, node: string, wanted: boolean, ctx: EffectContext) => {
    const spec = nodeSpec(cluster, node);
    await deps.host(spec).lock.claim(ctx);
    await ignoreSlots(client, cluster, slots, wanted);
  };
  return {
    ...own,
    async inspect(cluster, nodes, ctx) {
      const found = await own.inspect(cluster, nodes, ctx);
      if (!isManaged(cluster)) return found;
      const look = async (): Promise<Obstacle[]> => {
        const views = await Promise.all(nodes.map((of) => own.look(cluster, of, ctx)));
        // Once the change is over it may be on again.
        return views.every((v) => v.serves === 'new' && !v.hasOther)
          ? []
          : rewinds(deps, cluster, cluster.nodes, ctx);
      };
      const rewinding = await look().catch((error: unknown) => [asObstacle(error)]);
      return { ...found, obstacles: [...found.obstacles, ...rewinding] };
    },
    async export(cluster, of, ctx) {
      if (isManaged(cluster)) await ignore(cluster, of.node, true, ctx);
      return own.export(cluster, of, ctx);
    },
    async cutOver(cluster, of, use, ctx) {
      // Nothing of Patroni keeps the way back shut. That of the node itself is stopped now.
      if (isManaged(cluster) && use === 'new' && (await own.look(cluster, of, ctx)).serves !== use) {
        const others = cluster.nodes.filter((n) => n.id !== of.node);
        const [found] = await rewinds(deps, cluster, others, ctx);
        if (found) throw new RollgateError('SYSTEM_REFUSED', found.message, found.remedy);
      }
      await own.cutOver(cluster, of, use, ctx);
    },
    async drop(cluster, of, which, ctx) {
      await own.drop(cluster, of, which, ctx);
      if (!isManaged(cluster)) return;
      const views = await Promise.all(
        cluster.nodes.map(({ id }) => own.look(cluster, { node: id, to: {} }, ctx)),
      );
      if (!views.some((view) => view.hasOther)) await ignore(cluster, of.node, false, ctx);
    },
  };
}

/** Where use_pg_rewind is on: for all, or in the files of one of `nodes`. */
async function rewinds(
  { client, host }: Dependencies,
  cluster: ClusterSpec,
  nodes: readonly NodeSpec[],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const obstacle = (where: string, how: string): Obstacle => ({
    code: 'PATRONI_REWIND',
    message: `use_pg_rewind is enabled in ${where}, so after a failover Patroni could copy pages between nodes with different storage settings`,
    remedy: `Disable use_pg_rewind until the storage change is finalized. ${how}`,
  });
  const local = nodes.map(async (node) => {
    // The last argument of a process is what own-tool.sh searches through: not the data.
    const script = { script: ownRewind, args: [dataDirOf(node), '/dev/null'] };
    const { code, stdout, stderr } = await runScript(host(node), script, ctx);
    if (code !== 0) {
      throw new RollgateError(
        'HOST_UNKNOWN',
        `could not determine whether Patroni on ${node.id} uses pg_rewind: ${stderr.trim()}`,
        `Check that Patroni is running on ${node.id} and that the PostgreSQL system user can read its configuration.`,
      );
    }
    const [file = ''] = stdout.split('\n');
    const how = `Set "use_pg_rewind: false" in ${file}, then run patronictl reload.`;
    return file === '' ? [] : [{ ...obstacle(`${file} on ${node.id}`, how), node: node.id }];
  });
  const [{ postgresql }, ...found] = await Promise.all([readShared(client, cluster), ...local]);
  const shared = obstacle(
    'the dynamic configuration',
    'Run: patronictl edit-config -s postgresql.use_pg_rewind=false',
  );
  // Patroni takes any text for on, also "off".
  return [...(postgresql?.use_pg_rewind ? [shared] : []), ...found.flat()];
}
