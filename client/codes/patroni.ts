import type { Codes } from './explained.js';

/** Refusals of clusters that Patroni manages. */
export const ofPatroni: Codes = {
  PATRONI_UNKNOWN: {
    means: 'A REST API does not answer, or Patroni does not reach its store.',
    help: 'Let it answer, or correct `settings.patroni`.',
  },
  PATRONI_PAUSED: {
    means: 'The cluster is in maintenance mode.',
    help: 'Whoever began it ends it by `patronictl resume`. One that rollgate has begun ends by itself.',
  },
  PATRONI_NO_LEADER: {
    means:
      'No member leads. At a plan of an etcd cluster: a PostgreSQL cluster whose leader lock is there has no leader, and needs etcd to choose one.',
    help: 'Look at the logs of Patroni; or stop it. For etcd: or accept it.',
    accept: 'patroni-without-leader',
  },
  PATRONI_SCHEDULED: {
    means: 'A switchover is scheduled.',
    help: 'Wait for it, or `patronictl flush CLUSTER switchover`.',
  },
  PATRONI_STANDBY_CLUSTER: {
    means: 'The leader of this cluster follows another cluster.',
    help: 'Upgrade it member by member with `patronictl restart`.',
  },
  PATRONI_ASYNCHRONOUS: {
    means:
      '`synchronous_mode` is off. The upgrade itself loses nothing; but if the primary is lost by accident, its last commits are lost too.',
    help: 'Turn it on; or accept it.',
    accept: 'asynchronous-replication',
  },
  PATRONI_HANDOVER: {
    means:
      '`synchronous_mode` is off and Patroni is to move the primary, so nobody proves that the new one has the last commits.',
    help: 'Set `settings.patroni.switchover: rollgate`; or accept it.',
    accept: 'switchover-by-patroni',
  },
  PATRONI_PENDING_RESTART: {
    means: 'A member waits for a restart.',
    help: '`patronictl restart` first. Where it still waits after that, accept it.',
    accept: 'pending-restart',
  },
  PATRONI_CASCADE: {
    means: 'In a major version upgrade: a member of the source has the tag `replicatefrom`.',
    help: 'Remove the tag for that time.',
  },
  PATRONI_TIMELINES: {
    means: 'The members are on several timelines.',
    help: 'Wait, or `patronictl reinit`.',
  },
  PATRONI_MEMBER: { means: 'Patroni has a member that the cluster file lacks.', help: 'Add it.' },
  PATRONI_JOINER: {
    means:
      'Patroni of a node that joins has another scope, name, store, address or data directory than is needed, or runs already; or `maxRate` is asked of it. For a start from a standby: it would not make a new cluster of a copy of the source.',
    help: 'Correct its configuration, and leave its unit stopped.',
    see: 'docs/systems/postgres-growth.md',
  },
  PATRONI_JOINER_UNTRIED: {
    means:
      'What the service of a node that joins gives its Patroni cannot be read. With a wrong scope or store it would make a cluster of its own.',
    help: 'Let the user of the server read the files of the unit; or check them yourself, and accept it.',
    accept: 'patroni-untried',
  },
  PATRONI_NAME: {
    means: 'The id of a node is not the name of the member at its address.',
    help: 'Use the names of Patroni. Before Patroni 3.2: let `addresses` be its `restapi.connect_address`.',
  },
  PATRONI_ADDRESS: {
    means: 'An address is written in another form than in `connect_address` of Patroni.',
    help: 'Write both alike.',
  },
  PATRONI_FOREIGN: {
    means: 'The nodes have several scopes, or hold data of several clusters.',
    help: 'Correct the addresses.',
  },
  PATRONI_VERSION: {
    means:
      'Patroni is too old for this PostgreSQL. At a plan of an etcd cluster with authentication: it does not log in again for its lock, which etcd asks for since 3.5.28 and 3.6.9.',
    help: 'Upgrade Patroni first.',
  },
  PATRONI_WATCHDOG: { means: 'A watchdog is required and does not work.', help: 'Repair it.' },
  PATRONI_FAILSAFE: { means: 'A member is in failsafe mode.', help: 'Bring the store of Patroni back.' },
  PATRONI_HOST: { means: 'A host is not of kind `installed`.', help: 'Let Patroni be run by its unit.' },
  PATRONI_SHUT_OUT: {
    means:
      'In a major version upgrade: Patroni connects as another superuser than rollgate, and would be shut out.',
    help: 'Let `settings.user` be the superuser of Patroni.',
  },
  PATRONI_REWIND: {
    means:
      'In a change of storage: `use_pg_rewind` is on, and would copy pages between nodes that are not alike.',
    help: '`patronictl edit-config -s postgresql.use_pg_rewind=false`, and the same in the file of a node that has it, until the change is accepted.',
    see: 'docs/systems/postgres-storage.md#what-it-needs',
  },
  PATRONI_SYNCHRONOUS: {
    means:
      'In a major version upgrade: `synchronous_mode` of the destination is on, so commits there cannot wait for the source.',
    help: 'Set `observe.synchronousReverse: false` and accept that; or turn `synchronous_mode` off.',
    accept: 'reverse-asynchronous',
    see: 'docs/systems/patroni.md#major-version-upgrades',
  },
};
