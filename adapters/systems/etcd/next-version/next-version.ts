import type { ClusterSpec, Dependents, NodeHost, NodeSpec, Obstacle } from '../../../../core/index.js';
import { messageOf } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import type { EtcdOperation } from '../context.js';
import { readStatuses, compareSeries, seriesOf } from '../status.js';
import {
  type EtcdConfig,
  isEnabled,
  readStartupConfigs,
  type StartupConfigs,
  envVariableName,
} from './startup-config.js';
import { type EtcdCommand, whyConfigRejected } from './validate-config.js';
import { v2DataObstacles } from './v2-left-over.js';

/* These checks are read-only. They run on the member's host while the member keeps running. */

const readVersions = async (etcd: EtcdOperation) =>
  new Map((await readStatuses(etcd)).map((s) => [s.node, s.status?.version]));

/**
 * Checks that each member would rejoin its cluster and that the target versions accept its configuration. A
 * check that cannot run yields a note instead of a blocker.
 */
export async function checkNextConfig(etcd: EtcdOperation, targets: readonly string[]): Promise<Dependents> {
  const versions = await readVersions(etcd);
  const results = await Promise.all(
    etcd.cluster.nodes.map((node) => checkMember(etcd, etcd.host(node), versions.get(node.id), targets)),
  );
  return {
    notes: [...new Set(results.flatMap((r) => r.notes))],
    obstacles: results.flatMap((r) => r.obstacles),
  };
}

/** v2 API data prevents etcd 3.6 from starting. */
export async function checkV2Data(
  etcd: EtcdOperation,
  targets: readonly string[],
): Promise<readonly Obstacle[]> {
  const { cluster, ctx } = etcd;
  if (!targets.some((target) => compareSeries(target, '3.6') >= 0)) return [];
  const versions = await readVersions(etcd);
  const results = cluster.nodes.map(async (node) => {
    const version = versions.get(node.id);
    return version !== undefined && seriesOf(version) === '3.5'
      ? v2DataObstacles(etcd.host(node), cluster, version, ctx)
      : [];
  });
  return (await Promise.all(results)).flat();
}

async function checkMember(
  { cluster, ctx }: EtcdOperation,
  host: NodeHost,
  runningVersion: string | undefined,
  targets: readonly string[],
): Promise<Dependents> {
  let configs: StartupConfigs;
  try {
    if (host.has('template'))
      return await checkTemplate(
        host,
        targets.some((to) => compareSeries(to, runningVersion ?? to) < 0),
        ctx,
      );
    configs = await readStartupConfigs(host, cluster, ctx);
  } catch (error) {
    ctx.signal.throwIfAborted();
    const note = `skipped the configuration check for ${host.node.id} because its startup settings could not be determined: ${messageOf(error)}`;
    return { notes: [note], obstacles: [] };
  }
  const { next, current, caveat } = configs;
  const notes =
    caveat === undefined
      ? []
      : [
          `the configuration check for ${host.node.id} used the settings of the running process, which may differ from those at the next start: ${caveat}`,
        ];
  const obstacles = forceNewClusterObstacles(host.node, next);
  const whyRejected = (version: string, settings: EtcdConfig): Promise<string | undefined> =>
    whyConfigRejected(host, etcdCommand(cluster, version, runningVersion), settings, ctx);
  for (const version of targets) {
    if (version === runningVersion) continue;
    // Another check rejects an undeclared version, unless the operator's own installer provides it.
    if (cluster.artifacts[version] === undefined && host.lifecycle.usesServiceConfig === undefined) continue;
    try {
      const rejection = await whyRejected(version, next);
      if (rejection === undefined) continue;
      // If the running version also rejects its current configuration, the check does not reproduce the real
      // start and is inconclusive.
      if (
        runningVersion !== undefined &&
        current &&
        (await whyRejected(runningVersion, current)) !== undefined
      )
        throw new Error(rejection);
      obstacles.push({
        code: 'SETTINGS_REFUSED',
        node: host.node.id,
        message: `etcd ${version} rejects the configuration of ${host.node.id}: ${rejection}`,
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

async function checkTemplate(
  host: NodeHost,
  isDowngrade: boolean,
  ctx: EtcdOperation['ctx'],
): Promise<Dependents> {
  const { command: args = [], env = {} } = (await host.lifecycle.nextStart?.(ctx)) ?? {};
  return {
    notes: [
      'the etcd settings of a pod cannot be tested in advance, so the first replaced follower tests them',
      ...(isDowngrade
        ? [
            'revert the template only after the switch step, because the older version cannot start until then',
          ]
        : []),
    ],
    obstacles: forceNewClusterObstacles(host.node, { args, env }),
  };
}

const forceFlag = 'force-new-cluster';

/**
 * See `bootstrapWALFromSnapshot` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/bootstrap.go.
 */
export const forceNewClusterObstacles = ({ id }: NodeSpec, config: EtcdConfig): Obstacle[] =>
  isEnabled(config, forceFlag)
    ? [
        {
          code: 'FORCES_NEW_CLUSTER',
          node: id,
          message: `${id} is configured with ${forceFlag}, so on its next start it would form a separate cluster and miss the writes acknowledged by the other members`,
          remedy: `Remove the --${forceFlag} flag, the ${envVariableName(forceFlag)} variable or the equivalent configuration file key from ${id}. Do not restart the member until you have done so.`,
        },
      ]
    : [];

const fromPackage = loadScript(import.meta.url, './from-package.sh');

/**
 * Returns the command that runs an etcd version from its declared directory, from the installed package, or
 * from a package file that is not installed yet.
 * @throws Error if the location of the binary is unknown.
 */
function etcdCommand(
  { artifacts }: ClusterSpec,
  version: string,
  runningVersion: string | undefined,
): EtcdCommand {
  const artifact = artifacts[version];
  if (artifact?.path !== undefined) return { artifact: artifact.path, executable: 'etcd', args: [] };
  if (artifact?.packages === undefined)
    throw new Error(
      `the location of the etcd binary is unknown (set artifacts."${version}".path in the cluster file)`,
    );
  if (version === runningVersion) return { artifact: '/usr/bin', executable: 'etcd', args: [] };
  const packages = Object.entries(artifact.packages).map(([name, exact]) => `${name}=${exact}`);
  return { artifact: '/bin', executable: 'sh', args: ['-c', fromPackage, 'sh', 'etcd', packages.join(' ')] };
}
