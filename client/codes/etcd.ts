import type { Codes } from './explained.js';

/** Refusals of etcd clusters, and of the making of one. */
export const ofEtcd: Codes = {
  FOREIGN_MEMBER: {
    means: 'A member of the list is no node of the cluster file.',
    help: 'Add it with its peer address as listed; or `etcdctl member remove`.',
  },
  UNSTARTED_MEMBER: {
    means:
      'A member was added and has never started. If it has a vote it counts for the quorum all the same.',
    help: 'Start it, or remove it.',
  },
  LEARNER_LEFT_OVER: { means: 'A learner is in the member list.', help: 'Promote it, or remove it.' },
  WRONG_ADDRESS: {
    means: 'The address of a node answers as another member.',
    help: 'Correct `address` or `settings.peers`.',
  },
  ALARM_NOSPACE: {
    means: 'A member is out of its quota, and the cluster takes no writes.',
    help: 'Compact and defragment, or raise `--quota-backend-bytes`; then `etcdctl alarm disarm`.',
  },
  ALARM_CORRUPT: {
    means: 'A member holds other data than the rest.',
    help: 'Replace it; then `etcdctl alarm disarm`.',
  },
  MEMBER_ERROR: {
    means: 'A member has an error in its status, or an alarm that this release does not know.',
    help: 'Look at the logs of the members.',
  },
  ALARMS_UNKNOWN: {
    means: 'No single leader answers, so alarms may be hidden.',
    help: 'Let the worker reach the leader.',
  },
  AUTH_REFUSED: {
    means: 'A member refuses this user, wants a client certificate, or shows one that is not trusted here.',
    help: 'Set `settings.user` to a user with the role `root`, and `settings.tls`.',
  },
  RIGHTS_MISSING: {
    means:
      'The user may read, but not move the leader, change members or save a backup. The message names its roles.',
    help: 'Use a user with the role `root`.',
  },
  NO_GATEWAY: {
    means:
      'A member answers, and not by its gRPC gateway: it is off, the own certificate of the member lacks `clientAuth`, the client certificate of rollgate has a common name while logins are on, or HTTP is spoken at another address (`--listen-client-http-urls`).',
    help: 'Change the flag that the message names.',
  },
  VERSION_TOO_OLD: {
    means: 'A member is older than 3.5.',
    help: 'Go to 3.5 by hand, as https://etcd.io/docs/v3.5/upgrades/upgrade_3_5/ says.',
  },
  SETTINGS_REFUSED: {
    means: 'The program of the target does not take the settings of a member, so it would not start.',
    help: 'Take out what the message names, and restart the member.',
    see: 'docs/systems/etcd-details.md#the-settings-of-a-member',
  },
  FORCES_NEW_CLUSTER: {
    means:
      'A member is started with `force-new-cluster`, left over from a recovery. At its next start it would make a cluster of its own, and writes would be lost.',
    help: 'Take it out of what the member is started with, and restart it only then.',
  },
  V2_API: {
    means: 'The members serve the v2 API, which 3.6 no longer has.',
    help: 'Let its clients use v3 (Patroni: `etcd3`, not `etcd`); then clear up as the message says.',
    see: 'docs/systems/etcd-details.md#leftovers-of-the-v2-api',
  },
  V2_LEFT_OVER: {
    means: 'The v2 API has left something in the data of a member, and 3.6 does not start on it.',
    help: 'Clear it up in three steps.',
    see: 'docs/systems/etcd-details.md#leftovers-of-the-v2-api',
  },
  V2_UNCHECKED: {
    means: '`etcdutl` could not tell whether the v2 API has left something that 3.6 does not start on.',
    help: 'Run `etcdutl check v2store` by hand; or accept that the first member may stay down until a rollback.',
    accept: 'v2-unchecked',
  },
  REPLACEMENT_CLASH: {
    means: '`replacements` names a node more than once.',
    help: 'Name one new node for each old member.',
  },
  REPLACEMENT_MISSING: {
    means: 'A member is on another version and has no replacement.',
    help: 'Add it to `replacements`.',
  },
  TARGET_NOT_EMPTY: {
    means: 'The data directory of a node that is to join holds something, or cannot be read.',
    help: 'Move it away.',
  },
  DOWNGRADE_IN_PLACE_ONLY: {
    means: 'The target is below the cluster version, and no member of it can join.',
    help: 'Use `strategy: in-place`.',
  },
  MODE_UNKNOWN: {
    means: 'The file that says how far the making of the cluster has come cannot be read.',
    help: 'Make it readable, or use a release that knows it.',
  },
  STAGE_TOO_EARLY: { means: 'The stage needs an earlier one.', help: 'Take the stage in the message first.' },
  NO_MEMBER_LEFT: { means: 'Every member would be removed.', help: 'Leave one out of `remove`.' },
  TOO_FEW_MEMBERS: {
    means:
      'A member would be removed of two, or a growth would end with two: each of them is needed for a write.',
    help: 'Go to three members or more.',
  },
  JOINER_SETTINGS: {
    means:
      'A node that is to join would not start as the member that the cluster file says, or its settings cannot be read.',
    help: 'Correct the setting that the message names, or the cluster file. Do not start the node.',
    see: 'docs/systems/etcd-growth.md',
  },
  PEER_UNREACHABLE: {
    means: 'A member and a node that is to join would not reach each other at their peer URLs.',
    help: 'Open the port; give a member whose peer URL is `localhost` another one, by the lines in the message.',
    see: 'docs/systems/etcd-growth.md',
  },
  SECOND_REBUILD: {
    means: 'Of the nodes that are to be made anew, another than the first is in the member list.',
    help: 'Make one anew in a run. Where several are down, stop all but the first and remove them, e.g. by `etcdctl member remove`.',
    see: 'docs/systems/etcd-growth.md',
  },
  SEED_UNKNOWN: {
    means:
      'Something of the single node could not be learned: whether its data is whole, its members, version or size, free space, whether it runs.',
    help: 'As the message says.',
  },
  SEED_INCOHERENT: { means: 'The data of the single node is not whole.', help: 'Restore it from a backup.' },
  NOT_STANDALONE: {
    means: 'The data is that of a cluster with several members.',
    help: 'Expand that cluster, or name the right directory.',
  },
  VERSION_MISMATCH: {
    means: 'The data is of another minor version than `version`.',
    help: 'Make the cluster on that one, and upgrade afterwards.',
  },
  DISK_TOO_SMALL: {
    means:
      'Too little is free: a formation needs three times the size of the data, a node that joins that size once.',
    help: 'Make room.',
  },
};
