import { type ClusterSpec, type EffectContext, RollgateError } from '../../../../../core/index.js';
import type { InPlaceJob } from '../../../../../core/ports/in-place.js';
import { withOnly } from '../../../../../core/with-only.js';
import { waitUntil } from '../../../../util/poll.js';
import { changeHost, runUnchecked } from '../../clone/host-context.js';
import { dropSlot, reserveSlot } from '../../clone/slot.js';
import { inspectDiskLayout, killBaseBackups } from '../../growth/directory.js';
import { locateNode, upgradedCluster } from '../../in-place/host/index.js';
import { allFinished, scriptNamed } from '../../in-place/state.js';
import type { Supervisor, Version } from '../../in-place/supervisor.js';
import { ifReachable, locatePrimary } from '../../server/primary.js';
import { readDynamicConfig } from '../dynamic-config.js';
import { readState, startReplica } from '../growth.js';
import { isLeader, isSynchronous } from '../status.js';
import { type ConfigState, writeConfig } from './config-file.js';
import { resumeFailover, suspendFailover } from './failover.js';
import { controlMember, type Dependencies, type MemberControl } from './member.js';
import { startMembers } from './start.js';
import { setSystemIdentifier } from './system-identifier.js';

const saveScript = scriptNamed('save-from-clone');

/**
 * Controls the servers of a Patroni cluster during an in-place upgrade. Maintenance mode is on for the whole outage, so
 * Patroni starts a server only on request, even after a reboot. While `pg_upgrade` runs, Patroni is stopped, its
 * files are edited, and the system identifier in the DCS is replaced.
 *
 * A node that awaits its rebuild has a data directory that is neither empty nor valid. Patroni neither starts nor
 * reinitializes such a node. See `_run_cycle` in https://github.com/patroni/patroni/blob/v4.1.4/patroni/ha.py
 */
export function createPatroniSupervisor(deps: Dependencies): Supervisor {
  const clusterOf = (job: InPlaceJob, version: Version): ClusterSpec =>
    version === 'old' ? job.cluster : upgradedCluster(deps, job);
  const configure = async (job: InPlaceJob, id: string, state: ConfigState, ctx: EffectContext) =>
    writeConfig(await locateNode(deps, job, id, ctx), job.to, state);

  return {
    logsInAtStart: true,
    selectsSynchronousStandbys: async ({ cluster }) =>
      isSynchronous(await readDynamicConfig(deps.client, cluster)),
    suspendFailover: ({ cluster, layout }, ctx) => suspendFailover(deps, cluster, layout.primary, ctx),
    resumeFailover: (job, version, ctx) => resumeFailover(deps, clusterOf(job, version), ctx),
    stop: (job, id, version, ctx) => stopMember(controlMember(deps, clusterOf(job, version), id, ctx)),
    start: (job, topology, version, ctx) => startMembers(deps, clusterOf(job, version), topology, ctx),

    async switchTo(job, { version, nodes, systemId }, ctx) {
      const affected = version === 'new' ? job.cluster.nodes.map(({ id }) => id) : nodes;
      const switching = affected.map(async (id) => {
        const member = controlMember(deps, job.cluster, id, ctx);
        // In a rollback, some servers are still running. `start` restarts Patroni on the other nodes.
        if (version === 'new') await leaveCluster(member);
        const state: ConfigState = nodes.includes(id)
          ? { version, role: 'member' }
          : { version: 'old', role: 'detached' };
        const config = await configure(job, id, state, ctx);
        if (id === nodes[0]) await setSystemIdentifier(member, config, systemId);
      });
      await allFinished(switching);
    },

    async rebuild(job, { node, members, slot }, version, ctx) {
      const cluster = withOnly(clusterOf(job, version), [...members, node]);
      const member = controlMember(deps, cluster, node, ctx);
      const isCloning = (await readState(deps.client, cluster, node)) === 'creating replica';
      if (!isCloning && !(await member.isServerRunning())) {
        const { directories } = await inspectDiskLayout(member, []);
        const walDir = directories.find(({ link }) => link === 'pg_wal')?.path;
        await configure(job, node, { version, role: 'cloning', walDir }, ctx);
        await member.stopPatroni('active');
        await killBaseBackups(member);
        const primary = await locatePrimary(deps.sessions, cluster);
        if (slot) await reserveSlot(primary, slot, () => dropSlot(primary, slot, node, ctx));
        if (await hasPartialClone(member)) {
          const { old } = await locateNode(deps, job, node, ctx);
          await changeHost(old, 'save the files in the incomplete base backup', {
            script: saveScript,
            args: [member.dataDir],
          });
        }
        // The directory is now empty unless a base backup had started.
        if (await hasPartialClone(member)) {
          await member.startPatroni();
          await member.post('/reinitialize');
        }
      }
      await startReplica(deps, cluster, node, ctx);
      await configure(job, node, { version, role: 'member' }, ctx);
      await member.post('/reload');
    },
  };
}

/** Stops a server, and also its Patroni unless that is known to be in maintenance mode. */
async function stopMember(member: MemberControl): Promise<void> {
  const status = await member.readCluster();
  if (!status) return member.stopPatroni();
  if (status.pause) return member.stopServer();
  if (status.members.find(isLeader)?.name !== member.id) return member.stopPatroni('active');
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot stop the leader ${member.id}: Patroni is not in maintenance mode and would fail over`,
    'Do not run "patronictl resume" during the upgrade. Roll back, then start the upgrade again.',
  );
}

/** Stops Patroni after it has released the leader lock, for which a rollback to the spare would otherwise wait. */
async function leaveCluster(member: MemberControl): Promise<void> {
  if (await member.hasLeaderLock()) {
    await ifReachable(member.wake());
    await waitUntil(async () => !(await member.hasLeaderLock()), { timeoutMs: 1000, pollMs: 50 }, member.ctx);
  }
  await member.stopPatroni();
}

/** A base backup copies `pg_control` last. Patroni does not repeat an interrupted one. */
async function hasPartialClone(member: MemberControl): Promise<boolean> {
  const script = '[ -n "$(ls -A "$1")" ] && [ ! -e "$1/global/pg_control" ]';
  return (await runUnchecked(member, { script, args: [member.dataDir] })).code === 0;
}
