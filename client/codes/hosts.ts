import type { Codes } from './explanation.js';

export const hostCodes = {
  HOST_RIGHTS: {
    means:
      'The SSH user, `host.user` or the worker lacks a permission that the run needs on a host, or sudo would prompt for a password. This code is also reported if the upgrade would remove a package hold that the user has no permission to restore.',
    help: 'Follow the remedy in the message. Usually, you must install the output of `rollgate host-access -f cluster.yaml` in `/etc/sudoers.d`, under a file name that sorts last. For an in-place major upgrade, add `--to MAJOR` to that command. If the only problem is that a package hold (version pin) cannot be restored, you can acknowledge that risk instead.',
    accept: 'hold-lost',
    see: 'docs/production.md#host-permissions',
  },
  HOST_RECORD: {
    means:
      "The user that owns the data directory cannot write to the directory in which rollgate stores the node's state files.",
    help: 'Set `host.record` to a directory that the owner of the data directory can write to, such as `/var/lib/etcd/.rollgate`. On a new host, first create the data directory with the correct owner.',
  },
  HOST_MAJOR_PACKAGES: {
    means:
      'An in-place major upgrade cannot install the new server or the counterpart of an installed extension package, or the installation would affect the running server.',
    help: 'Enable a repository that provides any missing packages. You can acknowledge a missing extension package; the trial upgrade then fails if a database needs it, unless `spec.artifacts` lists it under another name.',
    accept: 'extension-package',
  },
  HOST_BACKUP_TIMERS: {
    means:
      "Debian's `pg_dump@` or `pg_basebackup@` timer is enabled for the old version, and rollgate has no permission to enable it for the new one.",
    help: 'Install the rules that `rollgate host-access FILE --to MAJOR` prints. Alternatively, acknowledge the risk and enable the timers yourself after the cutover.',
    accept: 'backup-timers',
  },
  HOST_MAJOR_LAYOUT: {
    means:
      "An in-place major upgrade cannot create the new version's directories, or cannot make the node's service start the new version.",
    help: 'Change the directory or unit that the message names. If the blocker is the empty cluster that a Debian package creates, acknowledge the risk to have it stopped and moved aside.',
    accept: 'empty-cluster',
  },
  HOST_MAJOR_CONFIGURATION: {
    means:
      'The new major version rejects the value of a setting, or a configuration file that both versions share would have to change.',
    help: 'Change or remove the setting. rollgate adapts only the files in the data directory and in `/etc/postgresql/<version>/<cluster>`.',
  },
  HOST_SERVICE: {
    means:
      'The server process is not managed by the service in `host.service`. It may be down, or have been started by another unit, in a container, or manually. rollgate cannot reliably stop or restart it.',
    help: 'Correct `host.service`, or stop the server and start it through the configured service.',
  },
  HOST_FILES: {
    means: 'On a host of kind `local`, the worker cannot write to a required path, or the disk is full.',
    help: 'Fix the permissions of the path shown in the error message, or free up disk space.',
  },
  HOST_ENDS_PROCESSES: {
    means:
      "The host kills a user's processes at logout. This would kill rollgate's watchdog process, which takes Patroni out of maintenance mode if all workers fail, or the background jobs of a storage change.",
    help: 'Set `KillUserProcesses=no` in `logind.conf` on the host, then run `systemctl restart systemd-logind`.',
  },
  UNIT_LEFT_OVER: {
    means:
      "Installing the package or rebooting the host would start a second systemd unit in addition to the node's own. A common example is Debian's PostgreSQL unit for a data directory that Patroni now manages, or for an unused default cluster with the node's port.",
    help: 'Disable the extra unit with `systemctl disable`. For a Debian PostgreSQL cluster, set `start.conf` to `manual` instead.',
  },
  UPGRADE_UNDER_WAY: {
    means: 'A package installation (unattended upgrades, apt, dpkg or dnf) is in progress on the host.',
    help: 'Wait for the package installation to finish.',
  },
  CONFIGURATION_MANAGER: {
    means:
      'The host runs Puppet, Chef, Salt, CFEngine, Monit, or a cron job that applies configuration or upgrades packages. Any of these could restart the server during the run.',
    help: 'Disable the agent or cron job for the duration of the run, or acknowledge the risk.',
    accept: 'configuration-manager',
  },
  FLOATING_ADDRESS: {
    means:
      'The address or SSH destination of a node appears to be a virtual IP, which may move to another host during the run.',
    help: "Run `rollgate discover` again, or configure the host's permanent address. Acknowledge the risk only if the address never moves to another host.",
    accept: 'floating-address',
  },
  RESOURCE_MANAGER: {
    means:
      'Pacemaker manages services on the host, or rollgate cannot read the Pacemaker configuration. When the run stops the server, Pacemaker could restart it or fence the host.',
    help: 'Put Pacemaker in maintenance mode for the duration of the run. The SSH user must be in the `haclient` group.',
  },
  FAILOVER_MANAGER: {
    means:
      'Pacemaker, pg_auto_failover or Stolon is running on the host and could trigger a failover when the run stops a node.',
    help: 'Put the failover manager in maintenance mode for the duration of the run, then acknowledge the risk.',
    accept: 'failover-manager',
  },
  PACKAGE_SHARED: {
    means:
      'Other servers on the host use the same package or binary. An upgrade would restart them, or change the version that they run after their next restart.',
    help: 'Move the other servers to different hosts or binaries first, or acknowledge the risk.',
    accept: 'package-shared',
  },
} as const satisfies Codes;
