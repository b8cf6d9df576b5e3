import type { Codes } from './explained.js';

/** Refusals that come from the machines of the nodes. */
export const ofMachines: Codes = {
  HOST_RIGHTS: {
    means:
      'The user who logs in on a machine may not do what a run has to, or sudo would ask for a password. Also: packages are held there, and that user may not hold them again afterwards.',
    help: 'Install what `rollgate host-access -f cluster.yaml` prints, as the last file in `/etc/sudoers.d`. For a hold: or accept that it is lost.',
    accept: 'hold-lost',
    see: 'docs/production.md#rights-on-the-machines',
  },
  HOST_RECORD: {
    means: 'The owner of the data may not write where rollgate keeps its record of the node.',
    help: 'Set `host.record` to a path that this user may write to, such as `/var/lib/etcd/.rollgate`. On a new machine, make the data directory for this user first.',
  },
  HOST_SERVICE: {
    means:
      '`host.service` is not what runs the node: another unit, a container, or somebody by hand. It could neither be stopped for good nor started again.',
    help: 'Correct it; or stop what something else has started, and start it by its service.',
  },
  HOST_FILES: {
    means: 'On a host of kind `local` the worker cannot write where it has to, or the disk is full.',
    help: 'The message names the path and the command.',
  },
  HOST_ENDS_PROCESSES: {
    means:
      'The machine ends everything that a login has begun as soon as that login is over. If all workers were lost, nobody would end the maintenance mode of Patroni.',
    help: 'Set `KillUserProcesses=no` in its `logind.conf`, then `systemctl restart systemd-logind`.',
  },
  UNIT_LEFT_OVER: {
    means:
      'The package would start another unit beside that of the node, such as the Debian cluster whose data Patroni has taken over.',
    help: 'The message has the command: `manual` in its `start.conf`, or `systemctl disable`.',
  },
  UPGRADE_UNDER_WAY: {
    means: 'Unattended upgrades, or somebody by apt, dpkg or dnf, install packages on the machine now.',
    help: 'Wait until they have ended.',
  },
  CONFIGURATION_MANAGER: {
    means:
      'Puppet, Chef, Salt, CFEngine, Monit, or a cron job that upgrades packages runs on the machine, and may restart the server.',
    help: 'Disable it for the time of the run; or accept it.',
    accept: 'configuration-manager',
  },
  FLOATING_ADDRESS: {
    means:
      'The address or SSH destination of a node appears to be a virtual IP, which may move to another host during the run.',
    help: "Run `rollgate discover` again, or use the host's own address. Acknowledge it only for an address that never moves.",
    accept: 'floating-address',
  },
  RESOURCE_MANAGER: {
    means:
      'Pacemaker manages services on the host, or its configuration cannot be read. It would restart a stopped server or fence the host.',
    help: 'Enable its maintenance mode for the run. The login user must be in the group `haclient`.',
  },
  REPMGR_MISMATCH: {
    means:
      'The nodes in `repmgr.nodes` differ from those of the cluster file, or a promotion candidate has priority 0 in repmgr.',
    help: 'Use the `node_name` of each node as its ID, register or unregister nodes, or set `promote: never`.',
    accept: 'failover-manager',
  },
  FAILOVER_MANAGER: {
    means:
      'Pacemaker, pg_auto_failover or Stolon runs on the machine, and may move the primary when a node is taken down.',
    help: 'Enable its maintenance mode for the run, then acknowledge the risk.',
    accept: 'failover-manager',
  },
  PACKAGE_SHARED: {
    means: 'Other clusters on the machine are of the same package, and are restarted with it.',
    help: 'Accept that, or move them first.',
    accept: 'package-shared',
  },
};
