import { z } from 'zod';
import { type Dependents, type NodeId, type Observed, type Obstacle, unknown } from '../../../core/index.js';
import { messageOf, RollgateError } from '../../../core/index.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import { orUnknown } from '../../failures.js';
import { settingsOf } from '../client.js';
import type { EtcdContext } from '../context.js';
import { EtcdError } from '../refusal.js';
import { askStatuses, byUsefulness, compareSeries, seriesOf } from '../status.js';
import { clearV2 } from '../next-version/v2-left-over.js';
import { type PatroniCluster, readPatroniClusters } from './clusters.js';

/** The PostgreSQL clusters that would lose their primary with this etcd, or with the version that it is to run. */
export async function dependentsOn(etcd: EtcdContext, targets: readonly string[]): Promise<Dependents> {
  const [v2, found] = await Promise.all([v2Keys(etcd), patroniClusters(etcd)]);
  const old = judgeV2(v2, targets);
  if (found.kind === 'unknown') {
    const note = `could not determine whether Patroni uses this etcd cluster as its DCS: ${found.reason}`;
    return { notes: [note, ...old.notes], obstacles: old.obstacles };
  }
  const hasLogin = settingsOf(etcd.cluster).user !== undefined;
  return {
    notes: [...lockNotes(found.value), ...old.notes],
    obstacles: [
      ...found.value.flatMap(leaderless),
      ...(hasLogin ? found.value.flatMap((each) => lockedOut(each, targets)) : []),
      ...old.obstacles,
    ],
  };
}

async function patroniClusters(etcd: EtcdContext): Promise<Observed<readonly PatroniCluster[]>> {
  const [node] = byUsefulness(await askStatuses(etcd));
  if (node === undefined) return unknown('the cluster file declares no nodes');
  return orUnknown(readPatroniClusters(etcd, node), etcd.ctx);
}

/** Whether a version has what came with these releases, one of each series that got it; later series have it all. */
function hasSince(version: string, releases: readonly string[]): boolean {
  const own = releases.find((r) => seriesOf(r) === seriesOf(version)) ?? releases.at(-1) ?? '';
  return compareVersions(version, own) >= 0;
}

function lockNotes(found: readonly PatroniCluster[]): string[] {
  if (found.length === 0) return [];
  const said = found.map(({ path, leader, paused, versions }) => {
    const state = paused ? 'in maintenance mode' : leader === undefined ? 'no leader' : `leader ${leader}`;
    return `${path} (${state}, Patroni ${versions.join(', ')})`;
  });
  return [`Patroni uses this etcd cluster as the DCS for ${said.join(', ')}`];
}

/** Whoever is to lead needs etcd for it, now. */
const leaderless = ({ path, leader, paused }: PatroniCluster): Obstacle[] =>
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
 * Since these a lease is renewed, and the member list read, only by who has logged in:
 * https://github.com/etcd-io/etcd/security/advisories/GHSA-q8m4-xhhv-38mg. A Patroni before its own does not log in again for
 * that: https://github.com/patroni/patroni/pull/3580
 */
const asksForLogin = ['3.5.28', '3.6.9'];
const logsInAgain = ['3.3.9', '4.0.8', '4.1.1'];

function lockedOut({ path, versions }: PatroniCluster, targets: readonly string[]): Obstacle[] {
  const target = targets.find((t) => hasSince(t, asksForLogin));
  const old = versions.filter((v) => !hasSince(v, logsInAgain));
  if (target === undefined || old.length === 0) return [];
  return [
    {
      code: 'PATRONI_VERSION',
      message: `${path} runs Patroni ${old.join(', ')}, which is incompatible with etcd ${target} because Patroni does not reauthenticate when it renews its leader lock. Patroni could stop the PostgreSQL primary when an etcd member restarts, and any later restart of Patroni would fail`,
      remedy: `Upgrade Patroni first. The earliest compatible releases, one per minor version, are ${logsInAgain.join(', ')}.`,
    },
  ];
}

const V2 = z.looseObject({
  node: z.looseObject({ nodes: z.array(z.looseObject({ key: z.string() })).default([]) }),
});

/** The top-level v2 keys, or the reason why they could not be listed. Undefined if no member serves the v2 API. */
type V2Keys = readonly string[] | string | undefined;

async function v2Keys({ client, cluster, ctx }: EtcdContext): Promise<V2Keys> {
  const ask = async (node: NodeId): Promise<V2Keys> => {
    try {
      const said: unknown = JSON.parse(await client.get(cluster, node, '/v2/keys/', { signal: ctx.signal }));
      return V2.parse(said).node.nodes.map((n) => n.key);
    } catch (error) {
      ctx.signal.throwIfAborted();
      const isAbsent = error instanceof EtcdError && error.message.startsWith('HTTP 404');
      // A member that is silent is refused for that.
      return isAbsent || error instanceof RollgateError ? undefined : messageOf(error);
    }
  };
  return (await Promise.all(cluster.nodes.map((n) => ask(n.id)))).find((answer) => answer !== undefined);
}

/** The first series without it: https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/ */
const withoutV2 = '3.6';

function judgeV2(keys: V2Keys, targets: readonly string[]): Dependents {
  if (keys === undefined) return { notes: [], obstacles: [] };
  const held =
    typeof keys === 'string'
      ? `could not list its keys: ${keys}`
      : `top-level keys: ${keys.join(', ') || 'none'}`;
  const seen = `the etcd v2 API is enabled (${held}). Patroni uses this API if the Patroni configuration has an "etcd" section instead of "etcd3"`;
  const target = targets.find((t) => compareSeries(t, withoutV2) >= 0);
  if (target === undefined) return { notes: [seen], obstacles: [] };
  return {
    notes: [],
    obstacles: [
      {
        code: 'V2_API',
        message: `${seen}. etcd ${target} has no v2 API and does not start if v2 data exists`,
        remedy: `Switch all clients to the v3 API. ${clearV2}`,
      },
    ],
  };
}
