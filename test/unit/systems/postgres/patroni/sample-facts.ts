import type { PatroniFacts } from '../../../../../adapters/systems/postgres/patroni/facts.js';
import {
  ClusterStatus,
  NodeStatus,
  DynamicConfig,
} from '../../../../../adapters/systems/postgres/patroni/status.js';

/*
 * REST API responses recorded from Patroni 4.1.5. p1 is the leader, p2 is an asynchronous replica, and p3 is
 * the synchronous standby.
 */

const leader = {
  state: 'running',
  postmaster_start_time: '2026-12-22 03:20:48.047862+00:00',
  role: 'primary',
  server_version: 150018,
  xlog: { location: 67109144 },
  timeline: 1,
  replication: [
    {
      usename: 'repl',
      application_name: 'p3',
      client_addr: '127.0.0.1',
      state: 'streaming',
      sync_state: 'sync',
      sync_priority: 1,
    },
    {
      usename: 'repl',
      application_name: 'p2',
      client_addr: '127.0.0.1',
      state: 'streaming',
      sync_state: 'async',
      sync_priority: 0,
    },
  ],
  dcs_last_seen: 1797909661,
  database_system_identifier: '7721963041234834246',
  patroni: { version: '4.1.5', scope: 'demo', name: 'p1' },
};

const replica = {
  state: 'running',
  postmaster_start_time: '2026-12-22 03:20:35.492301+00:00',
  role: 'replica',
  server_version: 150018,
  xlog: {
    received_location: 67109144,
    replayed_location: 67109144,
    paused: false,
    replayed_timestamp: '2026-12-22 03:20:59.034535+00:00',
  },
  timeline: 1,
  replication_state: 'streaming',
  dcs_last_seen: 1797909661,
  database_system_identifier: '7721963041234834246',
  patroni: { version: '4.1.5', scope: 'demo', name: 'p2' },
};

const streamingMember = (name: string, port: number, role: string) => ({
  name,
  role,
  state: 'streaming',
  api_url: `http://127.0.0.1:${port + 2410}/patroni`,
  host: '127.0.0.1',
  port,
  timeline: 1,
  receive_lag: 0,
  receive_lsn: '0/40000F0',
  replay_lag: 0,
  replay_lsn: '0/40000F0',
  lag: 0,
  lsn: '0/40000F0',
});

const members = [
  {
    name: 'p1',
    role: 'leader',
    state: 'running',
    api_url: 'http://127.0.0.1:8011/patroni',
    host: '127.0.0.1',
    port: 5601,
    timeline: 1,
  },
  streamingMember('p2', 5602, 'replica'),
  streamingMember('p3', 5603, 'sync_standby'),
];

const settings = {
  ttl: 30,
  loop_wait: 10,
  retry_timeout: 10,
  synchronous_mode: true,
  postgresql: { use_pg_rewind: true, use_slots: true, parameters: { max_connections: 30 } },
};

/**
 * Returns the recorded state with overrides. `p2` changes that node's status, or replaces it with an error
 * message. `member` changes its entry in the member list.
 */
export function sampleFacts(change: {
  readonly p2?: object | string;
  readonly member?: object;
  readonly cluster?: object;
  readonly settings?: object;
}): PatroniFacts {
  const third = { ...replica, patroni: { ...replica.patroni, name: 'p3' } };
  return {
    nodes: [
      { id: 'p1', status: NodeStatus.parse(leader) },
      {
        id: 'p2',
        status: typeof change.p2 === 'string' ? change.p2 : NodeStatus.parse({ ...replica, ...change.p2 }),
      },
      { id: 'p3', status: NodeStatus.parse(third) },
    ],
    shared: {
      cluster: ClusterStatus.parse({
        members: members.map((m) => (m.name === 'p2' ? { ...m, ...change.member } : m)),
        scope: 'demo',
        ...change.cluster,
      }),
      settings: DynamicConfig.parse({ ...settings, ...change.settings }),
    },
  };
}
