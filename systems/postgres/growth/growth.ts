import { type ClusterSpec, type EffectContext, nodeSpec, RollgateError } from '../../../core/index.js';
import type { GrowthFacet, Joining } from '../../../core/ports/growth.js';
import { waitUntil } from '../../../util/poll.js';
import { backupCommand } from '../clone/base-backup.js';
import { failing, type Machine, machineOf } from '../clone/machine.js';
import { askMembers, askPrimary, type Member, streamingFrom, without } from '../clone/members.js';
import { acceptsAnyStandby, settingsText } from '../clone/settings.js';
import { dropSlot, reserveSlot } from '../clone/slot.js';
import { formatConninfo } from '../server/conninfo.js';
import { primaryOf } from '../server/primary.js';
import { slotOf } from '../upgrade/carry-slots.js';
import { repoint, standbySignal } from '../upgrade/replica.js';
import { answersAs } from '../upgrade/switchover/resume.js';
import { beforeOf } from './before.js';
import { discardCopy, endWork, keepConfiguration, makeCopy, putInPlace, setAside } from './directory.js';
import { inspect, noProspect } from './inspect.js';
import { type GrowthDependencies, lookAtJoiner } from './joiner.js';
import { admitToRule, canBeKept, ruleOf, ruleWithout, withdrawFromRule } from './rule.js';

/** Replicas by a base backup: https://www.postgresql.org/docs/17/warm-standby.html#STANDBY-SERVER-SETUP */
export function createGrowth(deps: GrowthDependencies): GrowthFacet {
  const { sessions } = deps;
  return {
    inspect: (cluster, wanted, ctx) => inspect(deps, cluster, wanted, ctx).catch(noProspect),

    async retire(cluster, joining, { suffix, forGood, stopMs }, ctx) {
      const { node } = joining;
      const before = beforeOf(joining);
      const primary = await primaryBeside(deps, cluster, node);
      const streaming = streamingFrom(primary);
      const left = streaming.filter((name) => name !== node.toLowerCase());
      const rule = forGood ? ruleWithout(primary, node, before) : ruleOf(primary);
      if (left.length < streaming.length && !canBeKept(rule, left)) throw isNeeded(node, primary);
      if (forGood) await withdrawFromRule(primary, node, before, ctx);

      const machine = joinerOf(deps, cluster, node, ctx);
      const launch = deps.launch(cluster, node);
      await machine.host.lifecycle.stop(launch, { timeoutMs: stopMs, pollMs: 50 }, ctx);
      await discardCopy(machine);
      await dropSlot(primary, slotFor(joining), node, ctx);
      await (forGood ? endWork(machine) : keepConfiguration(machine));
      const kept = await setAside(deps.host, machine, suffix, launch);
      // Last, so that a replica that is down does not leave the primary keeping log.
      for (const replica of (await askMembers(sessions, without(cluster, node))).replicas) {
        if (forGood) await withdrawFromRule(replica, node, before, ctx);
        await dropSlot(replica, slotFor(joining), node, ctx);
      }
      return kept;
    },

    async fill(cluster, joining, ctx) {
      const machine = joinerOf(deps, cluster, joining.node, ctx);
      if (!(await isFilled(machine))) await copyPrimary(deps, cluster, joining, machine);
      await endWork(machine);
    },

    async start(cluster, { node }, ctx) {
      const machine = joinerOf(deps, cluster, node, ctx);
      const { host } = machine;
      const launch = deps.launch(cluster, node);
      const failed = (seen: string) =>
        new RollgateError(
          'HOST_START_FAILED',
          `${node} ${seen}`,
          `Check the server log of ${node}. Fix the cause and retry, or roll back.`,
        );
      if (!(await isFilled(machine)))
        throw failed('cannot start because its data directory contains no data');
      await host.lifecycle.start(launch, ctx);
      const answers = async (): Promise<boolean> => {
        if (await answersAs(deps, cluster, node, 'replica')) return true;
        if ((await host.lifecycle.status(launch, ctx)).kind === 'stopped')
          throw failed('exited shortly after it was started');
        return false;
      };
      // It answers when it has applied the log of its copy, which may take hours: that is for the gate to wait for.
      if (!(await waitUntil(answers, { timeoutMs: 60_000, pollMs: 100 }, ctx))) return;
      // The primary may have moved since the copy.
      const primary = await primaryOf(sessions, cluster);
      await primary.on((client) => repoint(sessions, cluster, node, { id: primary.node, client }));
    },

    admit: async (cluster, joining, ctx) =>
      admitToRule(await askMembers(sessions, cluster), joining.node, beforeOf(joining), ctx),
  };
}

export function joinerOf(
  { host }: GrowthDependencies,
  cluster: ClusterSpec,
  node: string,
  ctx: EffectContext,
): Machine {
  const spec = nodeSpec(cluster, node);
  return machineOf(host(spec), ctx);
}

/** No data is set aside unless another node takes the writes. @throws PRIMARY_MOVED, SYSTEM_UNREACHABLE */
export async function primaryBeside(
  deps: GrowthDependencies,
  cluster: ClusterSpec,
  node: string,
): Promise<Member> {
  if (!(await answersAs(deps, cluster, node, 'primary')))
    return askPrimary(deps.sessions, without(cluster, node));
  throw new RollgateError(
    'PRIMARY_MOVED',
    `cannot move the data directory of ${node} aside because ${node} is the primary`,
    'Nothing was changed. Switch over to another node, then retry.',
  );
}

export const isNeeded = (node: string, primary: Member): RollgateError =>
  new RollgateError(
    'GATE_HELD',
    `stopping ${node} would block commits on ${primary.node} because too few other synchronous standbys are streaming`,
    'Nothing was changed. Restore replication on the other replicas, then retry.',
  );

const slotFor = (joining: Joining): string => beforeOf(joining).slots[joining.node] ?? slotOf(joining.node);

/** @throws SYSTEM_REFUSED for data that would start as a primary */
async function isFilled(machine: Machine): Promise<boolean> {
  const { id, dataDir } = machine;
  const [version, signal] = [`${dataDir}/PG_VERSION`, `${dataDir}/${standbySignal}`];
  const absent = await failing(machine, '[ -e "$each" ]', [version, signal]);
  if (absent.includes(version)) return false;
  if (!absent.includes(signal)) return true;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${dataDir} on ${id} contains data that this run did not create, and PostgreSQL would start as a primary with that data`,
    'Find out where the data came from and move it elsewhere, then retry.',
  );
}

async function copyPrimary(
  { secrets, sessions }: GrowthDependencies,
  cluster: ClusterSpec,
  joining: Joining,
  machine: Machine,
): Promise<void> {
  const members = await askMembers(sessions, without(cluster, joining.node));
  const { primary } = members;
  const { id, ctx } = machine;
  const joiner = await lookAtJoiner(secrets, cluster, machine, members);
  if ('code' in joiner) throw new RollgateError('SYSTEM_REFUSED', joiner.message, joiner.remedy);
  const slot = slotFor(joining);
  await reserveSlot(primary, slot, async () => {
    // Without the slot's WAL, an earlier base backup could never catch up.
    await discardCopy(machine);
    await dropSlot(primary, slot, id, ctx);
  });
  // A backup that streams through a slot matches `*` as a synchronous standby, but acknowledges only complete WAL
  // segments. See ReceiveXlogStream in src/bin/pg_basebackup/receivelog.c.
  const streamingSlot = acceptsAnyStandby(primary.settings) ? undefined : slot;
  const { options, env } = backupCommand(joiner.login, primary, streamingSlot, joining.maxRate);
  try {
    await makeCopy(machine, { ...joiner, options, env, tablespaces: primary.tablespaces });
  } catch (error) {
    // The run waits for a person now, and the slot would fill the disk of the primary meanwhile.
    if (error instanceof RollgateError && error.code === 'SYSTEM_REFUSED')
      await dropSlot(primary, slot, id, ctx);
    throw error;
  }
  const following = { primary_conninfo: formatConninfo(joiner.conninfo), primary_slot_name: slot };
  await putInPlace(machine, settingsText(following, joiner.configuration.autoConf));
}
