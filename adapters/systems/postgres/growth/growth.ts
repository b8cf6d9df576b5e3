import { type ClusterSpec, type EffectContext, nodeSpec, RollgateError } from '../../../../core/index.js';
import type { GrowthFacet, Joining } from '../../../../core/ports/growth.js';
import { waitUntil } from '../../../util/poll.js';
import { backupCommand } from '../clone/base-backup.js';
import { filterFailing, type HostContext, createHostContext } from '../clone/host-context.js';
import { queryMembers, queryPrimary, type Member, streamingFrom, omitNodes } from '../clone/members.js';
import { acceptsAnyStandby, settingsText } from '../clone/settings.js';
import { dropSlot, reserveSlot } from '../clone/slot.js';
import { formatConninfo } from '../server/conninfo.js';
import { locatePrimary } from '../server/primary.js';
import { withOriginalBytes } from '../upgrade/auto-conf.js';
import { slotOf } from '../upgrade/switchover-slots.js';
import { repoint, standbySignal } from '../upgrade/replica.js';
import { respondsAs } from '../upgrade/switchover/resume.js';
import { decodeBaseline } from './baseline.js';
import {
  discardCopy,
  removeWorkDir,
  saveConfigFiles,
  stageBaseBackup,
  installBaseBackup,
  moveDirectoriesAside,
} from './directory.js';
import { inspect, failedInspection } from './inspect.js';
import { type GrowthDependencies, inspectJoiner } from './joiner.js';
import {
  admitToRule,
  isRuleSatisfied,
  ruleOf,
  ruleWithout,
  withdrawFromRule,
} from './synchronous-standbys.js';
import { withBackupProgress } from '../clone/backup-progress.js';

/**
 * Adds and rebuilds replicas in a cluster without Patroni.
 * https://www.postgresql.org/docs/17/warm-standby.html#STANDBY-SERVER-SETUP
 * @param beforeInstall Runs between the base backup and its rename to the data directory, which must then be
 * empty.
 */
export function createGrowth(deps: GrowthDependencies, beforeInstall?: () => Promise<unknown>): GrowthFacet {
  const { sessions } = deps;
  return {
    inspect: (cluster, wanted, ctx) => inspect(deps, cluster, wanted, ctx).catch(failedInspection),

    async retire(cluster, joining, { suffix, forGood: permanently, stopMs }, ctx) {
      const { node } = joining;
      const baseline = decodeBaseline(joining);
      const primary = await requireOtherPrimary(deps, cluster, node);
      const streaming = streamingFrom(primary);
      const remaining = streaming.filter((name) => name !== node.toLowerCase());
      const rule = permanently ? ruleWithout(primary, node, baseline) : ruleOf(primary);
      // Reject the stop if commits would block without this node. Stopping a node that is not streaming
      // cannot make that worse.
      if (remaining.length < streaming.length && !isRuleSatisfied(rule, remaining))
        throw standbyRequiredError(node, primary);
      if (permanently) await withdrawFromRule(primary, node, baseline, ctx);

      const hostCtx = hostContextFor(deps, cluster, node, ctx);
      const launch = deps.launch(cluster, node);
      await hostCtx.host.lifecycle.stop(launch, { timeoutMs: stopMs, pollMs: 50 }, ctx);
      await discardCopy(hostCtx);
      await dropSlot(primary, slotFor(joining), node, ctx);
      await (permanently ? removeWorkDir(hostCtx) : saveConfigFiles(hostCtx));
      const kept = await moveDirectoriesAside(deps.host, hostCtx, suffix, launch);
      // Update the replicas last, so that an unreachable replica cannot leave the primary retaining WAL.
      for (const replica of (await queryMembers(sessions, omitNodes(cluster, node))).replicas) {
        if (permanently) await withdrawFromRule(replica, node, baseline, ctx);
        await dropSlot(replica, slotFor(joining), node, ctx);
      }
      return kept;
    },

    async fill(cluster, joining, ctx) {
      const hostCtx = hostContextFor(deps, cluster, joining.node, ctx);
      // The backup is staged in a working directory and renamed into place, so existing standby data means
      // that an earlier attempt completed it.
      if (!(await hasStandbyData(hostCtx))) {
        const autoConf = await copyPrimary(deps, cluster, joining, hostCtx);
        await beforeInstall?.();
        await installBaseBackup(hostCtx, autoConf);
      }
      await removeWorkDir(hostCtx);
    },

    async start(cluster, joining, ctx) {
      const { node } = joining;
      const hostCtx = hostContextFor(deps, cluster, node, ctx);
      const { host } = hostCtx;
      const launch = deps.launch(cluster, node);
      const startError = (problem: string) =>
        new RollgateError(
          'HOST_START_FAILED',
          `${node} ${problem}`,
          `Check the server log of ${node}. Fix the cause and retry, or roll back.`,
        );
      if (!(await hasStandbyData(hostCtx)))
        throw startError('cannot start because its data directory contains no data');
      await host.lifecycle.start(launch, ctx);
      const isReady = async (): Promise<boolean> => {
        if (await respondsAs(deps, cluster, node, 'replica')) return true;
        if ((await host.lifecycle.status(launch, ctx)).kind === 'stopped')
          throw startError('exited shortly after it was started');
        return false;
      };
      // Replaying the backup's WAL can take hours. If the server is not ready yet, the following health gate
      // waits for it.
      if (!(await waitUntil(isReady, { timeoutMs: 60_000, pollMs: 100 }, ctx))) return;
      // The primary may have changed since the base backup.
      const primary = await locatePrimary(sessions, cluster);
      if (decodeBaseline(joining).aliases?.[primary.node] !== undefined) return;
      await primary.withClient((client) => repoint(sessions, cluster, node, { id: primary.node, client }));
    },

    async admit(cluster, joining, ctx) {
      const [members, baseline] = [await queryMembers(sessions, cluster), decodeBaseline(joining)];
      // A worker of an earlier release may have configured the node to use the slot.
      const joiner = members.replicas.find(({ node }) => node === joining.node);
      if (baseline.isSlotTemporary && joiner?.settings['primary_slot_name'] === '')
        for (const member of [members.primary, ...members.replicas])
          await dropSlot(member, slotFor(joining), joining.node, ctx);
      await admitToRule(members, joining.node, baseline, ctx);
    },
  };
}

export function hostContextFor(
  { host }: GrowthDependencies,
  cluster: ClusterSpec,
  node: string,
  ctx: EffectContext,
): HostContext {
  return createHostContext(host(nodeSpec(cluster, node)), ctx);
}

export async function requireOtherPrimary(
  deps: GrowthDependencies,
  cluster: ClusterSpec,
  node: string,
): Promise<Member> {
  if (!(await respondsAs(deps, cluster, node, 'primary')))
    return queryPrimary(deps.sessions, omitNodes(cluster, node));
  throw new RollgateError(
    'PRIMARY_MOVED',
    `cannot move the data directory of ${node} aside because ${node} is the primary`,
    'Nothing was changed. Switch over to another node, then retry.',
  );
}

export const standbyRequiredError = (node: string, primary: Member): RollgateError =>
  new RollgateError(
    'GATE_HELD',
    `stopping ${node} would block commits on ${primary.node} because too few other synchronous standbys are streaming`,
    'Nothing was changed. Restore replication on the other replicas, then retry.',
  );

// A major upgrade adds replicas with a baseline that has no slot names.
const slotFor = (joining: Joining): string =>
  decodeBaseline(joining).slots[joining.node] ?? slotOf(joining.node);

/** @throws SYSTEM_REFUSED if the data directory contains data that would start as a primary. */
async function hasStandbyData(hostCtx: HostContext): Promise<boolean> {
  const { id, dataDir } = hostCtx;
  const [version, signal] = [`${dataDir}/PG_VERSION`, `${dataDir}/${standbySignal}`];
  const absent = await filterFailing(hostCtx, '[ -e "$item" ]', [version, signal]);
  if (absent.includes(version)) return false;
  if (!absent.includes(signal)) return true;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${dataDir} on ${id} contains data that this run did not create, and PostgreSQL would start as a primary with that data`,
    'Find out where the data came from and move it elsewhere, then retry.',
  );
}

/** Stages a base backup, and returns the `postgresql.auto.conf` for it. */
async function copyPrimary(
  { secrets, sessions }: GrowthDependencies,
  cluster: ClusterSpec,
  joining: Joining,
  hostCtx: HostContext,
): Promise<Buffer> {
  const members = await queryMembers(sessions, omitNodes(cluster, joining.node));
  const { node, spec } = members.primary;
  const address = decodeBaseline(joining).aliases?.[node] ?? spec.address;
  const primary = { ...members.primary, spec: { ...spec, address } };
  const { id, ctx } = hostCtx;
  const joiner = await inspectJoiner(secrets, cluster, hostCtx, { ...members, primary });
  if ('code' in joiner) throw new RollgateError('SYSTEM_REFUSED', joiner.message, joiner.remedy);
  const slot = slotFor(joining);
  // The callback runs before the slot is created, and only if the slot is missing or invalidated.
  await reserveSlot(primary, slot, async () => {
    // Without the slot's WAL, an earlier base backup could never catch up.
    await discardCopy(hostCtx);
    await dropSlot(primary, slot, id, ctx);
  });
  // A backup that streams through a slot matches `*` as a synchronous standby, but acknowledges only complete WAL
  // segments. See ReceiveXlogStream in src/bin/pg_basebackup/receivelog.c.
  const streamingSlot = acceptsAnyStandby(primary.settings) ? undefined : slot;
  const { options, env } = backupCommand(joiner.login, primary, streamingSlot, joining.maxRate);
  try {
    await withBackupProgress(ctx, [primary], [id], () =>
      stageBaseBackup(hostCtx, { ...joiner, options, env, tablespaces: primary.tablespaces }),
    );
  } catch (error) {
    // The run now waits for an operator, and the slot would fill the primary's disk in the meantime.
    if (error instanceof RollgateError && error.code === 'SYSTEM_REFUSED')
      await dropSlot(primary, slot, id, ctx);
    throw error;
  }
  const replication = {
    primary_conninfo: formatConninfo(joiner.conninfo),
    primary_slot_name: decodeBaseline(joining).isSlotTemporary ? '' : slot,
  };
  const { autoConf, originalAutoConf } = joiner.configuration;
  return withOriginalBytes(settingsText(replication, autoConf), originalAutoConf);
}
