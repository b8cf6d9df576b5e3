import type { Code } from '../../../core/codes.js';
import type { Observed, Obstacle } from '../../../core/index.js';
import { type MemberReport, hasQuorum, leaderOf } from './member-reports.js';
import { authRemedy } from './errors.js';
import { hex, type ListedMember } from './member-list.js';
import { compareSeries } from './status.js';

export function clusterObstacles(
  reports: readonly MemberReport[],
  members: Observed<readonly ListedMember[]>,
): readonly Obstacle[] {
  const faults = gatewayFaults(reports);
  // If no member can be queried, the remaining checks would only report consequences of that.
  if (faults.length === reports.length) return [...severalGroups(reports), ...faults];
  return [
    ...severalGroups(reports),
    ...faults,
    ...tooOld(reports),
    ...reports.flatMap(authRefused),
    ...quorumObstacles(reports, faults.length > 0),
    ...(members.kind === 'known'
      ? [...memberObstacles(members.value), ...wrongAddresses(reports, members.value)]
      : [
          {
            code: 'MEMBERS_UNKNOWN' as const,
            message: `could not read the member list: ${members.reason}`,
            remedy: 'Restore quorum, and make sure that the etcd user has permission to list members.',
          },
        ]),
    ...alarmObstacles(reports),
  ];
}

function severalGroups(reports: readonly MemberReport[]): Obstacle[] {
  const groups = new Set(reports.map((r) => r.spec.group));
  if (groups.size < 2) return [];
  return [
    {
      code: 'SEVERAL_GROUPS',
      message: `the cluster file defines several groups (${[...groups].join(', ')}), but an etcd cluster is a single replication group`,
      remedy: 'Create a separate cluster file for each etcd cluster.',
    },
  ];
}

/**
 * Reports nodes that a misconfiguration makes impossible to query. A `fault` with the code SYSTEM_REFUSED
 * means that etcd's JSON gateway is unusable. Any other fault is a certificate problem, which may have been
 * inferred from a closed connection.
 */
const gatewayFaults = (reports: readonly MemberReport[]): Obstacle[] =>
  reports.flatMap(({ spec, fault }) => {
    const code = fault?.code === 'SYSTEM_REFUSED' ? 'NO_GATEWAY' : 'AUTH_REFUSED';
    // A stopping member also closes connections. If any member responds, the worker's certificates are valid.
    if (!fault || (code === 'AUTH_REFUSED' && reports.some((r) => r.initialStatus))) return [];
    const { message, remedy } = fault;
    return [{ code, node: spec.id, message, remedy }];
  });

const minSeries = '3.5';

const tooOld = (reports: readonly MemberReport[]): Obstacle[] =>
  reports.flatMap(({ spec, initialStatus }) =>
    initialStatus && compareSeries(initialStatus.version, minSeries) < 0
      ? [
          {
            code: 'VERSION_TOO_OLD',
            node: spec.id,
            message: `${spec.id} runs etcd ${initialStatus.version}, but rollgate requires ${minSeries} or later`,
            remedy: `Upgrade to the latest ${minSeries} release manually. See https://etcd.io/docs/v3.5/upgrades/upgrade_3_5/.`,
          },
        ]
      : [],
  );

function authRefused({ spec, forbidden }: MemberReport): Obstacle[] {
  if (forbidden === undefined) return [];
  const message = `${spec.id} denied access: ${forbidden}`;
  return [{ code: 'AUTH_REFUSED', node: spec.id, message, remedy: authRemedy }];
}

function quorumObstacles(reports: readonly MemberReport[], isFaulty: boolean): Obstacle[] {
  if (hasQuorum(reports)) return [];
  // The quorum cannot be checked without access, and the access problem is already reported.
  if (isFaulty || reports.some((r) => r.forbidden !== undefined)) return [];
  return [
    {
      code: 'NO_QUORUM',
      message: 'could not confirm a quorum: no voting member completed a linearizable read',
      remedy: 'Make sure that a majority of the voting members are running and reachable.',
    },
  ];
}

function memberObstacles(members: readonly ListedMember[]): Obstacle[] {
  return members.flatMap((m): Obstacle[] => {
    const name = m.node ?? (m.name || m.id);
    const label = `${name} (${m.peerUrls.join(', ')})`;
    const node = m.node === undefined ? {} : { node: m.node };
    const obstacles: Obstacle[] = [];
    if (m.node === undefined) {
      obstacles.push({
        code: 'FOREIGN_MEMBER',
        message: `member ${label} is not declared in the cluster file`,
        remedy: `Add the member to the cluster file, including its peer address in spec.settings.peers, or remove it with "etcdctl member remove ${hex(m.id)}".`,
      });
    }
    if (!m.started) {
      obstacles.push({
        code: 'UNSTARTED_MEMBER',
        ...node,
        message: `member ${label} was added but has never started${m.role === 'voter' ? ', and it still counts toward the quorum size' : ''}`,
        remedy: `Start the member, or remove it with "etcdctl member remove ${hex(m.id)}".`,
      });
    } else if (m.role === 'learner') {
      obstacles.push({
        code: 'LEARNER_LEFT_OVER',
        ...node,
        message: `member ${label} is a learner (non-voting member)`,
        remedy: `Promote the learner with "etcdctl member promote ${hex(m.id)}", or remove it with "etcdctl member remove ${hex(m.id)}".`,
      });
    }
    return obstacles;
  });
}

/** With a wrong address, rollgate would check one member and stop another. */
const wrongAddresses = (reports: readonly MemberReport[], members: readonly ListedMember[]): Obstacle[] =>
  reports.flatMap((r) => {
    const message = addressMismatch(r, members);
    const remedy = `Correct the address of ${r.spec.id} or its entry in spec.settings.peers.`;
    return message === undefined ? [] : [{ code: 'WRONG_ADDRESS', node: r.spec.id, message, remedy }];
  });

export function addressMismatch(report: MemberReport, members: readonly ListedMember[]): string | undefined {
  const { spec, status } = report;
  const listed = members.find((m) => m.node === spec.id);
  if (!status || !listed || listed.id === status.memberId) return undefined;
  const other = members.find((m) => m.id === status.memberId);
  const name = other ? `member ${other.node ?? other.name}` : 'a server that is not in the member list';
  return `the client address of ${spec.id} (${spec.address}) reaches ${name}, but the peer address configured for ${spec.id} belongs to a different member`;
}

const alarmText = /^memberID:\s*(\d+)\s+alarm:\s*([A-Z]+)\s*$/;
const noLeader = 'etcdserver: no leader';

const alarmRemedies: Readonly<Record<string, string>> = {
  NOSPACE:
    'Compact and defragment the database, or increase --quota-backend-bytes. Then run "etcdctl alarm disarm". See https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota.',
  CORRUPT:
    'Replace the corrupt member, then run "etcdctl alarm disarm". See https://etcd.io/docs/v3.6/op-guide/data_corruption/.',
};

/**
 * Reports the alarms and other errors in the members' status. etcd's alarm API is avoided, because each call
 * adds an entry to the Raft log. Every member applies every alarm, so one up-to-date member, such as the
 * leader, is sufficient.
 */
function alarmObstacles(reports: readonly MemberReport[]): Obstacle[] {
  const nodeOf = (memberId: string): string | undefined =>
    reports.find((r) => r.status?.memberId === memberId)?.spec.id;
  const errors = new Set(reports.flatMap((r) => r.status?.errors ?? []));
  const obstacles = [...errors]
    // NO_QUORUM and ALARMS_UNKNOWN already cover a cluster without a leader.
    .filter((text) => text !== noLeader)
    .map((text): Obstacle => {
      const [, memberId, kind] = alarmText.exec(text) ?? [];
      if (memberId === undefined || kind === undefined) {
        return {
          code: 'MEMBER_ERROR',
          message: `an etcd member reports an error: ${text.trim()}`,
          remedy: 'Check the etcd server logs and fix the error before starting a run.',
        };
      }
      const node = nodeOf(memberId);
      return {
        // The catalog covers NOSPACE and CORRUPT. A later etcd version can add other alarms.
        code: `ALARM_${kind}` as Code,
        ...(node === undefined ? {} : { node }),
        message: `alarm ${kind} is active on ${node ?? `member ${memberId}`}`,
        remedy: alarmRemedies[kind] ?? 'See https://etcd.io/docs/v3.6/op-guide/maintenance/.',
      };
    });
  if (leaderOf(reports)) return obstacles;
  return [
    ...obstacles,
    {
      code: 'ALARMS_UNKNOWN',
      message: 'could not check for active alarms because no single reachable leader was found',
      remedy: 'Make sure that the cluster has a leader and that the worker can connect to it.',
    },
  ];
}
