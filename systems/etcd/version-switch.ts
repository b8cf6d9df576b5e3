import { z } from 'zod';
import {
  type FeatureLevelView,
  known,
  messageOf,
  type NodeId,
  type Observed,
  RollgateError,
  type SelfRaisingSwitch,
  unknown,
  valueOf,
} from '../../core/index.js';
import { poll, waitUntil } from '../../util/poll.js';
import { isUnreachable, orUnknown } from '../failures.js';
import { type Answer, leaderOf } from './answer.js';
import type { EtcdClient } from './client.js';
import { type EtcdContext, post } from './context.js';
import { asRollgateError, EtcdError, grpcCode, isTransient } from './refusal.js';
import {
  askStatuses,
  compareSeries,
  latestLeader,
  type MemberStatus,
  readClusterLevel,
  seriesBefore,
  seriesOf,
  type Statuses,
} from './status.js';

/** https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go */
const noDowngrade = 'etcdserver: no inflight downgrade job';
const verify = { timeoutMs: 10_000, pollMs: 100 };

/**
 * The cluster version and the way down from it, https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/. etcd raises the
 * cluster version by itself when its last member changes, and lowers it a few seconds after a downgrade was enabled.
 */
export function createVersionSwitch(client: EtcdClient): SelfRaisingSwitch {
  return {
    kind: 'by-last-node',
    async lower(cluster, to, ctx) {
      const etcd = { client, cluster, ctx };
      const seen = await lookUntilLed(etcd);
      if (seen.downgrade.kind === 'known') {
        if (seen.downgrade.value === to) return;
        // On that feature level already, and a member of that series keeps it there.
        const kept = seen.statuses.some((s) => s.status && seriesOf(s.status.version) === to);
        const down = seen.active.kind === 'known' && seen.active.value === to;
        if (seen.downgrade.value === undefined && down && kept) return;
      }
      const doing = `lower the cluster version to ${to}`;
      for (const action of ['VALIDATE', 'ENABLE']) {
        try {
          await postDowngrade(etcd, seen.teller, { action, version: `${to}.0` });
        } catch (error) {
          ctx.signal.throwIfAborted();
          if (isUnsure(error) && (await becomes(etcd, to))) return;
          throw asRollgateError(
            error,
            seen.teller,
            doing,
            'Downgrade only to the previous minor version, and make sure that no other downgrade is in progress. See https://etcd.io/docs/v3.6/downgrades/.',
          );
        }
      }
      if (await becomes(etcd, to)) return;
      throw new RollgateError(
        'SYSTEM_UNREACHABLE',
        `${seen.teller} accepted the request to ${doing}, but no leader confirmed the downgrade within ${verify.timeoutMs} ms`,
        'Check downgradeInfo in the output of "etcdctl endpoint status --cluster -w json", then retry.',
      );
    },

    async cancel(cluster, ctx) {
      const etcd = { client, cluster, ctx };
      const seen = await lookUntilLed(etcd);
      if (seen.downgrade.kind === 'known' && seen.downgrade.value === undefined) return;
      let said = `${seen.teller} accepted the request`;
      try {
        await postDowngrade(etcd, seen.teller, { action: 'CANCEL' });
      } catch (error) {
        ctx.signal.throwIfAborted();
        const done = error instanceof EtcdError && error.message === noDowngrade;
        if (!done && !isUnsure(error)) {
          throw asRollgateError(error, seen.teller, 'cancel the downgrade', "Check the leader's server log.");
        }
        said = `${seen.teller}: ${messageOf(error)}`;
      }
      // A server of 3.6 answers a cancel that failed like one that did not, and one of 3.5 never answers one that
      // succeeded: what is seen afterwards counts.
      if (await becomes(etcd, undefined)) return;
      throw new RollgateError(
        'SYSTEM_UNREACHABLE',
        `could not confirm within ${verify.timeoutMs} ms that the downgrade was canceled (${said})`,
        'Make sure that the cluster has a leader and a quorum, and check the server logs. Then retry.',
      );
    },
  };
}

/** A lost answer, one that may come after the entry was committed, or another attempt of ours that was faster. */
const isUnsure = (error: unknown): boolean =>
  error instanceof EtcdError
    ? error.message === downgradeInProgress || isTransient(error) || error.code === grpcCode.unknown
    : isUnreachable(error);

interface Look {
  readonly statuses: Statuses;
  readonly active: Observed<string>;
  readonly downgrade: Observed<string | undefined>;
  /** Whom to ask: the leader, unless it is of a version that does not report it and another member is not. */
  readonly teller: NodeId;
}

/** `undefined`: no node says that it leads. */
async function look(etcd: EtcdContext): Promise<Look | undefined> {
  const statuses = await askStatuses(etcd);
  const leader = latestLeader(statuses);
  if (!leader) return undefined;
  const level = await orUnknown(readClusterLevel(etcd, leader.node), etcd.ctx);
  const active = level.kind === 'known' ? level.value : level;
  const reporting = [leader, ...statuses].find((s) => s.status?.downgrade && !s.status.learner);
  const all = statuses.flatMap((s) => s.status ?? []);
  return {
    statuses,
    active,
    downgrade: await readDowngrade(etcd, { ...leader, statuses: all, active }),
    teller: (reporting ?? leader).node,
  };
}

async function lookUntilLed(etcd: EtcdContext): Promise<Look> {
  const seen = await poll(() => look(etcd), Boolean, verify, etcd.ctx);
  if (seen) return seen;
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `no leader was found within ${verify.timeoutMs} ms`,
    'Make sure that a majority of the voting members are running, then retry.',
  );
}

function becomes(etcd: EtcdContext, target: string | undefined): Promise<boolean> {
  const hasTarget = async (): Promise<boolean> => {
    const downgrade = (await look(etcd))?.downgrade;
    return downgrade?.kind === 'known' && downgrade.value === target;
  };
  return waitUntil(hasTarget, verify, etcd.ctx);
}

const postDowngrade = (etcd: EtcdContext, node: NodeId, body: object): Promise<unknown> =>
  // The commit of an entry may take longer than a look does.
  post(etcd, node, downgradePath, body, z.looseObject({}), { timeoutMs: 10_000 });

/** The first series whose servers report their storage version and whether a downgrade is enabled. */
const reportingSince = '3.6';

const downgradePath = '/v3/maintenance/downgrade';
/** https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go */
const downgradeInProgress = 'etcdserver: cluster has a downgrade job in progress';

/**
 * The feature level of one member: its cluster version, and from 3.6 on the version of its storage, which follows the
 * cluster version within seconds. While they differ the member is between two feature levels, and neither may be counted
 * on: not the lower one, because an older server cannot read its data yet, and not the higher one, because it is not
 * there yet. A server before 3.6 has no storage version.
 */
export function nodeLevel(answer: Answer): Observed<string> {
  const { status, clusterLevel } = answer;
  if (!status) return unknown(answer.failure ?? 'no response');
  if (clusterLevel.kind === 'unknown') return clusterLevel;
  const server = seriesOf(status.version);
  if (server === undefined) return unknown(`could not parse server version "${status.version}"`);
  if (compareSeries(server, reportingSince) < 0) return clusterLevel;
  if (status.storageLevel === undefined) return unknown('the member reports no storage version');
  if (status.storageLevel === clusterLevel.value) return clusterLevel;
  return unknown(
    `the member's storage version (${status.storageLevel}) does not match its cluster version (${clusterLevel.value})`,
  );
}

export async function groupLevel(etcd: EtcdContext, answers: readonly Answer[]): Promise<FeatureLevelView> {
  const active = activeLevel(answers);
  const leader = leaderOf(answers);
  if (!leader?.status) return { active, downgrade: unknown('no leader is responding') };
  const node = leader.spec.id;
  if (valueOf(leader.quorumRead) !== true) {
    return { active, downgrade: unknown(`${node} reports being the leader but could not confirm a quorum`) };
  }
  const statuses = answers.flatMap((a) => a.status ?? []);
  return { active, downgrade: await readDowngrade(etcd, { node, status: leader.status, statuses, active }) };
}

function activeLevel(answers: readonly Answer[]): Observed<string> {
  const answering = answers.filter((a) => a.status && a.clusterLevel.kind === 'known');
  const levels = new Set(answering.map((a) => valueOf(a.clusterLevel)));
  const [level] = levels;
  if (level === undefined) return unknown('no member reports the cluster version');
  if (levels.size === 1) return known(level);
  const seen = answering.map((a) => `${a.spec.id}: ${valueOf(a.clusterLevel) ?? ''}`);
  return unknown(`the members report different cluster versions (${seen.join(', ')})`);
}

/**
 * Whether a downgrade is enabled. The leader's status reports it from 3.6 on. A leader before 3.6 knows it and does
 * not report it; but asked whether a downgrade would be valid, which changes nothing, it says that one is in progress.
 * Its target is then that of the members that report it; when none does, every member is older than 3.6, and the target
 * can only be the feature level that they are on already: what is left to do is etcd's own clearing up, within seconds.
 */
async function readDowngrade(
  etcd: EtcdContext,
  leader: {
    readonly node: NodeId;
    readonly status: MemberStatus;
    /** Of all nodes that answer. */
    readonly statuses: readonly MemberStatus[];
    readonly active: Observed<string>;
  },
): Promise<Observed<string | undefined>> {
  if (leader.status.downgrade) return known(leader.status.downgrade.target);
  if (leader.active.kind === 'unknown') return leader.active;
  const before = seriesBefore(leader.active.value);
  if (before === undefined)
    return unknown(`cluster version ${leader.active.value} has no previous minor version`);
  try {
    const body = { action: 'VALIDATE', version: `${before}.0` };
    await post(etcd, leader.node, downgradePath, body, z.looseObject({}));
    return known(undefined);
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    if (!(error instanceof EtcdError) || error.message !== downgradeInProgress) {
      return unknown(`could not query the downgrade status on ${leader.node}: ${messageOf(error)}`);
    }
  }
  const targets = new Set(leader.statuses.flatMap((s) => s.downgrade?.target ?? []));
  const [target] = targets;
  if (targets.size > 1)
    return unknown(`the members report different downgrade targets (${[...targets].join(', ')})`);
  return known(target ?? leader.active.value);
}
