import { z } from 'zod';
import {
  type Dependents,
  type NodeId,
  type Observed,
  type Obstacle,
  unknown,
} from '../../../../core/index.js';
import { known, messageOf, RollgateError } from '../../../../core/index.js';
import { compareVersions } from '../../../../core/plan/version-path.js';
import { orUnknown } from '../../failures.js';
import { settingsOf } from '../client.js';
import type { EtcdContext } from '../context.js';
import { EtcdError } from '../errors.js';
import { readStatuses, preferredNodes, compareSeries, seriesOf } from '../status.js';
import { clearV2Remedy } from '../next-version/v2-left-over.js';
import { type PatroniCluster, readPatroniClusters } from './clusters.js';

/**
 * Returns plan notes and blockers for Patroni clusters that use this etcd as their DCS. They can lose their
 * PostgreSQL primary if etcd is unavailable or if a target version is incompatible with their Patroni.
 */
export async function checkDependents(etcd: EtcdContext, targets: readonly string[]): Promise<Dependents> {
  const [v2, clusters] = await Promise.all([readV2Keys(etcd), findPatroniClusters(etcd)]);
  const v2Result = checkV2Api(v2, targets);
  if (clusters.kind === 'unknown') {
    const note = `could not determine whether Patroni uses this etcd cluster as its DCS: ${clusters.reason}`;
    return { notes: [note, ...v2Result.notes], obstacles: v2Result.obstacles };
  }
  // The version incompatibility arises only with etcd authentication, which a configured user indicates.
  const hasLogin = settingsOf(etcd.cluster).user !== undefined;
  return {
    notes: [...dcsNotes(clusters.value), ...v2Result.notes],
    obstacles: [
      ...clusters.value.flatMap(noLeaderObstacles),
      ...(hasLogin ? clusters.value.flatMap((patroni) => versionObstacles(patroni, targets)) : []),
      ...v2Result.obstacles,
    ],
  };
}

export async function findPatroniClusters(etcd: EtcdContext): Promise<Observed<readonly PatroniCluster[]>> {
  const [node] = preferredNodes(await readStatuses(etcd));
  if (node === undefined) return unknown('the cluster file declares no nodes');
  return orUnknown(readPatroniClusters(etcd, node), etcd.ctx);
}

/**
 * `releases` lists, in ascending order, the first release with the change in each series. All later series
 * include it.
 */
function includesChange(version: string, releases: readonly string[]): boolean {
  const first = releases.find((r) => seriesOf(r) === seriesOf(version)) ?? releases.at(-1) ?? '';
  return compareVersions(version, first) >= 0;
}

function dcsNotes(clusters: readonly PatroniCluster[]): string[] {
  if (clusters.length === 0) return [];
  const summaries = clusters.map(({ path, leader, paused, versions }) => {
    const leadership = leader === undefined ? 'no leader' : `leader ${leader}`;
    return `${path} (${paused ? 'in maintenance mode' : leadership}, Patroni ${versions.join(', ')})`;
  });
  return [`Patroni uses this etcd cluster as the DCS for ${summaries.join(', ')}`];
}

/** Reports a Patroni cluster without a leader, because its election needs etcd to be available. */
const noLeaderObstacles = ({ path, leader, paused }: PatroniCluster): Obstacle[] =>
  leader !== undefined || paused
    ? []
    : [
        {
          code: 'PATRONI_NO_LEADER',
          message: `Patroni cluster ${path} has no leader and needs this etcd cluster to elect one`,
          remedy:
            'Check the Patroni logs and wait until a leader is elected, or stop Patroni on that PostgreSQL cluster.',
          acceptAs: 'patroni-without-leader',
        },
      ];

/**
 * From these etcd releases on, renewing a lease and listing members require authentication. See
 * https://github.com/etcd-io/etcd/security/advisories/GHSA-q8m4-xhhv-38mg.
 */
const authRequiredSince = ['3.5.28', '3.6.9'];
/**
 * From these releases on, Patroni reauthenticates for those requests. See
 * https://github.com/patroni/patroni/pull/3580.
 */
const reauthenticatesSince = ['3.3.9', '4.0.8', '4.1.1'];

function versionObstacles({ path, versions }: PatroniCluster, targets: readonly string[]): Obstacle[] {
  const target = targets.find((t) => includesChange(t, authRequiredSince));
  const outdated = versions.filter((v) => !includesChange(v, reauthenticatesSince));
  if (target === undefined || outdated.length === 0) return [];
  return [
    {
      code: 'PATRONI_VERSION',
      message: `${path} runs Patroni ${outdated.join(', ')}, which is incompatible with etcd ${target} because Patroni does not reauthenticate when it renews its leader lock. Patroni could stop the PostgreSQL primary when an etcd member restarts, and any later restart of Patroni would fail`,
      remedy: `Upgrade Patroni first. The earliest compatible releases, one per minor version, are ${reauthenticatesSince.join(', ')}.`,
    },
  ];
}

const V2 = z.looseObject({
  node: z.looseObject({ nodes: z.array(z.looseObject({ key: z.string() })).default([]) }),
});

/** The top-level v2 keys. Undefined if no member serves the v2 API. */
type V2Keys = Observed<readonly string[]> | undefined;

async function readV2Keys({ client, cluster, ctx }: EtcdContext): Promise<V2Keys> {
  const query = async (node: NodeId): Promise<V2Keys> => {
    try {
      const body: unknown = JSON.parse(await client.get(cluster, node, '/v2/keys/', { signal: ctx.signal }));
      return known(V2.parse(body).node.nodes.map((n) => n.key));
    } catch (error) {
      ctx.signal.throwIfAborted();
      const isAbsent = error instanceof EtcdError && error.message.startsWith('HTTP 404');
      // Another check reports unreachable members.
      return isAbsent || error instanceof RollgateError ? undefined : unknown(messageOf(error));
    }
  };
  return (await Promise.all(cluster.nodes.map((n) => query(n.id)))).find((keys) => keys !== undefined);
}

/** The first release series without the v2 API. See https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/. */
const withoutV2 = '3.6';

function checkV2Api(keys: V2Keys, targets: readonly string[]): Dependents {
  if (keys === undefined) return { notes: [], obstacles: [] };
  const keySummary =
    keys.kind === 'unknown'
      ? `could not list its keys: ${keys.reason}`
      : `top-level keys: ${keys.value.join(', ') || 'none'}`;
  const finding = `the etcd v2 API is enabled (${keySummary}). Patroni uses this API if the Patroni configuration has an "etcd" section instead of "etcd3"`;
  const target = targets.find((t) => compareSeries(t, withoutV2) >= 0);
  if (target === undefined) return { notes: [finding], obstacles: [] };
  return {
    notes: [],
    obstacles: [
      {
        code: 'V2_API',
        message: `${finding}. etcd ${target} has no v2 API and does not start if v2 data exists`,
        remedy: `Switch all clients to the v3 API. ${clearV2Remedy}`,
      },
    ],
  };
}
