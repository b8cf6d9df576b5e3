import type { Codes } from './explained.js';

/** Refusals of a plan that any system may have. Nothing has been changed when one of these is shown. */
export const ofPlans: Codes = {
  NODE_UNREACHABLE: {
    means:
      'A node does not answer, or was not looked at. The message has what the server or the system said: a refused connection, a wrong password, `pg_hba.conf`.',
    help: 'Start it, or let the worker reach it.',
  },
  NODE_NOT_SERVING: {
    means: 'A node answers and serves nobody. For etcd: a linearizable read through it fails.',
    help: 'Look at its log.',
  },
  NODE_STATE_UNKNOWN: {
    means:
      'A fact that a gate needs cannot be read. For PostgreSQL also: a replica follows an address that the cluster file has in another form, or does not stream.',
    help: 'Give the role its rights; write host and port alike in the cluster file and in `primary_conninfo`. For etcd: see that there is a leader, and that every node is a member.',
  },
  FOREIGN_NODE: {
    means: 'The nodes hold data of different clusters, or one is not in the cluster file.',
    help: 'Correct the addresses.',
  },
  TWO_PRIMARIES: {
    means: 'Two nodes take writes.',
    help: 'Find out which one clients have written to, and rebuild the other as its replica.',
  },
  WINDOWS_NEVER_MEET: {
    means: 'The windows of the run and those of its cluster are not open together once in a year.',
    help: 'Let them overlap by more than their `reserve`, or leave one of them out.',
    see: 'docs/windows.md',
  },
  CUT_OFF: {
    means: 'A run has stopped nodes and not brought them back: it goes on still, or it was terminated.',
    help: 'Let it end. If it was terminated, start the same upgrade again: it brings them back first.',
  },
  SEVERAL_GROUPS: {
    means: 'The cluster file has nodes of different `group`s, and the system or this kind of run is for one.',
    help: 'Write one cluster file for each group. In place of `strategy: by-membership`, `in-place` takes several.',
  },
  SINGLE_NODE: {
    means: 'No other node could take over.',
    help: 'Add two nodes: `rollgate grow`.',
    see: 'docs/grow.md',
  },
  GROWTH_UNSUPPORTED: {
    means: 'The system, or its adapter, cannot add a node.',
    help: 'Give the adapter what the message names, or add the node by the tools of the system.',
    see: 'docs/grow.md',
  },
  JOINER_LEADS: {
    means: 'A node that is to be made anew takes writes.',
    help: 'Name replicas only. Move the primary first; stop a server that nobody needs.',
  },
  STORAGE_UNSUPPORTED: {
    means: 'The system, or its adapter, lacks a step of a change of storage. None of them is left out.',
    help: 'Give the adapter what the message names, or let each node be made anew on the other storage.',
    see: 'docs/change-storage.md',
  },
  VERSIONS_MIXED: {
    means: 'The nodes run several versions, and the run would move the primary between them.',
    help: 'Bring all nodes to one version first: `rollgate upgrade`.',
  },
  NO_SUCCESSOR: {
    means: 'All other nodes stand aside: they are delayed, follow another replica, or must not be promoted.',
    help: 'Add a replica that may lead, or let one of them.',
    see: 'docs/systems/postgres.md#replicas-that-stand-aside',
  },
  NOT_IN_SYNC: {
    means: 'A replica does not stream, or is further behind than `maxLag` (etcd: `maxLagEntries`).',
    help: 'Let it catch up.',
  },
  NOT_FOLLOWING_PRIMARY: {
    means: 'A replica follows nobody, or another node than the primary.',
    help: 'Let it follow the primary; its log says what it does not reach.',
  },
  NO_QUORUM: {
    means:
      'Without this node there would be too few others: commits of PostgreSQL would lack the replicas that they wait for, etcd would lack its quorum.',
    help: 'Add a node, or let those that are behind catch up. PostgreSQL: or accept that commits are on the primary alone meanwhile.',
    accept: 'sole-synchronous-replica-down',
  },
  NOT_TRIED: {
    means: 'A node did not answer when it was tried what the run will need of it.',
    help: 'Plan again, at a quieter time.',
  },
  VERSION_TOO_FAR: {
    means: 'The target is more than one minor version away.',
    help: 'Go by the steps in the message: one run each, or one Pipeline.',
  },
  MISSING_WAYPOINT: {
    means: 'This upgrade is safe only by way of another release.',
    help: 'Go by the steps in the message: one run each, or one Pipeline.',
  },
  VERSION_KNOWN_BAD: {
    means: 'The makers of the database warn of the target version.',
    help: 'Choose another one; the message names the reason and its source.',
  },
  VERSION_DOWNGRADE: {
    means: 'The target is older than what a node runs.',
    help: 'After an upgrade that has completed: `rollgate rollback CLUSTER`, or `upgrade --downgrade`.',
    see: 'docs/operate.md#go-back',
  },
  VERSION_UNREADABLE: {
    means: 'A node runs something like `18beta1` or `3.7.0-rc.1`.',
    help: 'Bring the cluster to released versions first.',
  },
  VERSION_SPELLING: {
    means: 'The target is a version that a node reports in another form (`17.05`).',
    help: 'Write it as the nodes report it.',
  },
  ARTIFACT_UNDECLARED: {
    means:
      'The cluster file does not declare the version, and the login user may not install what the machine offers.',
    help: 'Add the line that the message prints.',
  },
  ARTIFACT_UNKNOWN: { means: 'What is to be installed could not be read.', help: 'Let the worker read it.' },
  NO_WAY_BACK: {
    means: 'The version that runs now could not be installed again, so a rollback would be impossible.',
    help: 'Make it available; the message names the command.',
    see: 'docs/production.md#packages',
  },
  NOT_INSTALLED: {
    means: '`current` in the directory of the node does not name the version that runs.',
    help: 'Make the two links of its layout.',
    see: 'docs/reference/files.md#host-local',
  },
  OTHER_SERVER: {
    means:
      'What answers at the address of a node is not what lies in its data directory: two lines are swapped, or one names another cluster. Of a new node: its machine runs another one already.',
    help: 'Correct `address`, `directory` or `dataDir`.',
  },
  STRATEGY_UNSUPPORTED: {
    means:
      'The system has no list of members that a run could change, or it is etcd on hosts of kind `installed`.',
    help: 'Use `strategy: in-place`.',
  },
  FORMATION_UNSUPPORTED: {
    means: 'Formations are for etcd on hosts of kind `local`.',
    help: 'Add nodes to the single one while it runs: `rollgate grow`.',
  },
  SWITCHOVER_UNSUPPORTED: {
    means: 'The primary of this system cannot be moved.',
    help: 'Let its adapter or plugin offer it.',
    see: 'docs/your-own-service.md',
  },
  PROBE_UNSUPPORTED: {
    means: 'The system has nothing that test writes could go to.',
    help: 'Let its adapter or plugin offer it, or set `probe.enabled: false`: nothing is proven about writes then.',
  },
  UNKNOWN_STEP: { means: '`approvals.before` names no step.', help: 'Use one of those in the message.' },
  UNKNOWN_ACCEPT: {
    means: 'A note, no refusal: something is accepted that this cluster does not have now.',
    help: 'Nothing. Look for a mistake in the name if you expected it to matter.',
  },
  UNKNOWN_NODE: {
    means:
      '`replacements`, `seed`, `expand`, `leader` or `remove` names no node of the cluster file, or `expand` names the seed.',
    help: 'Correct the name, or add the node with address, peer and host.',
  },
  LEVEL_NOT_UNDERSTOOD: {
    means: 'A node, or the release that would be installed, does not understand the feature level.',
    help: 'Upgrade to a release that understands both levels, switch, then go on.',
    see: 'docs/your-own-service.md#version-switches',
  },
  LEVEL_DOWNGRADE: {
    means: 'The feature level is below the active one, and the system has no way down.',
    help: 'Choose another level.',
  },
  LEVELS_DIFFER: {
    means: 'The nodes are on different feature levels.',
    help: 'Wait some seconds after a change; then look at the node that differs.',
  },
  FEATURE_LEVEL_UNKNOWN: {
    means:
      'A node does not say which feature level (etcd: cluster version) it is on, or whether a downgrade is under way.',
    help: 'Wait some seconds after a change. For etcd give the user the role `root`.',
  },
  SWITCH_BY_LAST_NODE: {
    means: 'This system changes its feature level by itself, when its last node has changed.',
    help: 'Use a RollingUpgrade.',
  },
  NO_FEATURE_LEVELS: {
    means: 'The nodes of this system agree on no feature level, so there is nothing to switch.',
    help: 'Use a RollingUpgrade.',
  },
  MEMBERS_UNKNOWN: {
    means: 'The list of members could not be read. etcd: not by a quorum.',
    help: 'Bring a quorum back. For an adapter: let it say `voters`.',
    accept: 'members-unknown',
  },
  ASYNCHRONOUS_STORE: {
    means:
      'The adapter says that the primary alone acknowledges a write. A move of the primary that holds writes loses nothing; but if a primary is lost by accident, its last writes are lost too.',
    help: 'Try the adapter with `rollgate adapter test --break-nodes`, and accept it.',
    accept: 'asynchronous-replication',
  },
  WRONG_GROUP: {
    means:
      'A node follows the primary of another group, or the primaries of several shards are in one group.',
    help: 'Give each node the name of its shard as `group` in the cluster file.',
  },
  LEADERS_STAY: {
    means:
      'Nodes lead further groups, and would be stopped without handing them over: the adapter says `leads` and has no `drain`, or the other way round.',
    help: 'Let it do both; or accept that these groups elect a leader at each stop.',
    accept: 'leaders-stay',
  },
  PROCESS_UNPROVEN: {
    means:
      'The adapter does not say which process answers, so it may be another one than the machine would stop.',
    help: 'Let it say `pid`; or accept it once you have looked.',
    accept: 'process-unproven',
  },
};
