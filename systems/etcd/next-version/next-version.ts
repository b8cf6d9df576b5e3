import type {
  ClusterSpec,
  Dependents,
  EffectContext,
  NodeHost,
  NodeSpec,
  Obstacle,
} from '../../../core/index.js';
import { messageOf } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import type { EtcdOperation } from '../context.js';
import { askStatuses, compareSeries, seriesOf } from '../status.js';
import { type Given, isOn, nextStartOf, type Start, variableOf } from './given.js';
import { type Program, settingsRefused } from './settings-refused.js';
import { v2LeftOver } from './v2-left-over.js';

const running = async (etcd: EtcdOperation) =>
  new Map((await askStatuses(etcd)).map((s) => [s.node, s.status?.version]));

/**
 * Whether each member would come back to its cluster, and start on these versions, with what it is given: tried beside it, and
 * nothing is changed.
 */
export async function settingsOfNext(etcd: EtcdOperation, targets: readonly string[]): Promise<Dependents> {
  const { cluster, ctx } = etcd;
  const versions = await running(etcd);
  const found = await Promise.all(
    cluster.nodes.map((node) => ofNode(etcd.host(node), cluster, versions.get(node.id), targets, ctx)),
  );
  return { notes: found.flatMap((f) => f.notes), obstacles: found.flatMap((f) => f.obstacles) };
}

/** Whether 3.6 could read the log of each member, which may have entries of the v2 API. */
export async function logsOfNext(
  etcd: EtcdOperation,
  targets: readonly string[],
): Promise<readonly Obstacle[]> {
  const { cluster, ctx } = etcd;
  if (!targets.some((target) => compareSeries(target, '3.6') >= 0)) return [];
  const versions = await running(etcd);
  const found = cluster.nodes.map(async (node) => {
    const version = versions.get(node.id);
    return version !== undefined && seriesOf(version) === '3.5'
      ? v2LeftOver(etcd.host(node), cluster, version, ctx)
      : [];
  });
  return (await Promise.all(found)).flat();
}

async function ofNode(
  host: NodeHost,
  cluster: ClusterSpec,
  running: string | undefined,
  targets: readonly string[],
  ctx: EffectContext,
): Promise<Dependents> {
  let start: Start;
  try {
    start = await nextStartOf(host, cluster, ctx);
  } catch (error) {
    ctx.signal.throwIfAborted();
    const note = `skipped the configuration check for ${host.node.id} because its startup settings could not be determined: ${messageOf(error)}`;
    return { notes: [note], obstacles: [] };
  }
  const { given, before, unsure } = start;
  const notes =
    unsure === undefined
      ? []
      : [
          `the configuration check for ${host.node.id} used the settings of the running process, which may differ from those at the next start: ${unsure}`,
        ];
  const obstacles = founderOf(host.node, given);
  const refusalBy = (version: string, settings: Given): Promise<string | undefined> =>
    settingsRefused(host, programOf(cluster, version, running), settings, ctx);
  for (const version of targets) {
    if (version === running) continue;
    // Refused for that, but where an installer of the user's has it.
    if (cluster.artifacts[version] === undefined && host.lifecycle.usesServiceConfig === undefined) continue;
    try {
      const refused = await refusalBy(version, given);
      if (refused === undefined) continue;
      // Where the running version does not take what it runs with, it was not tried as the member is really started.
      if (running !== undefined && before && (await refusalBy(running, before)) !== undefined)
        throw new Error(refused);
      obstacles.push({
        code: 'SETTINGS_REFUSED',
        node: host.node.id,
        message: `etcd ${version} rejects the configuration of ${host.node.id}: ${refused}`,
        remedy: `Remove the rejected setting from the flags, environment or configuration file of ${host.node.id}, and restart the member on its current version. Then run the plan again.`,
      });
    } catch (error) {
      ctx.signal.throwIfAborted();
      notes.push(
        `could not check whether etcd ${version} accepts the configuration of ${host.node.id}: ${messageOf(error)}`,
      );
    }
  }
  return { notes, obstacles };
}

const founds = 'force-new-cluster';

/**
 * The one setting by which a member does not go on with the data that it has: it removes all others from its list.
 * `bootstrapWALFromSnapshot` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/bootstrap.go.
 */
export const founderOf = ({ id }: NodeSpec, given: Given): Obstacle[] =>
  isOn(given, founds)
    ? [
        {
          code: 'FORCES_NEW_CLUSTER',
          node: id,
          message: `${id} is configured with ${founds}, so on its next start it would form a separate cluster and miss the writes acknowledged by the other members`,
          remedy: `Remove the --${founds} flag, the ${variableOf(founds)} variable or the equivalent configuration file key from ${id}. Do not restart the member until you have done so.`,
        },
      ]
    : [];

const fromPackage = program(import.meta.url, './from-package.sh');

/** Of a directory, of the package that is installed, or of one that is there to be installed. @throws Error */
function programOf({ artifacts }: ClusterSpec, version: string, running: string | undefined): Program {
  const artifact = artifacts[version];
  if (artifact?.path !== undefined) return { artifact: artifact.path, executable: 'etcd', args: [] };
  if (artifact?.packages === undefined)
    throw new Error(
      `the location of the etcd binary is unknown (set artifacts."${version}".path in the cluster file)`,
    );
  if (version === running) return { artifact: '/usr/bin', executable: 'etcd', args: [] };
  const packages = Object.entries(artifact.packages).map(([name, exact]) => `${name}=${exact}`);
  return { artifact: '/bin', executable: 'sh', args: ['-c', fromPackage, 'sh', 'etcd', packages.join(' ')] };
}
