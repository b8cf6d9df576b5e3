import type { Observed, Obstacle } from '../../core/index.js';
import { type Answer, hasQuorum, leaderOf } from './answer.js';
import { authRemedy } from './refusal.js';
import { hex, type ListedMember } from './member-list.js';
import { compareSeries } from './status.js';

/** What of an etcd cluster forbids a run, by name; each is explained in client/codes. */
export function obstaclesOf(
  answers: readonly Answer[],
  members: Observed<readonly ListedMember[]>,
): readonly Obstacle[] {
  const faults = gatewayFaults(answers);
  // Nothing else can be asked then.
  if (faults.length === answers.length) return [...severalGroups(answers), ...faults];
  return [
    ...severalGroups(answers),
    ...faults,
    ...tooOld(answers),
    ...answers.flatMap(authRefused),
    ...quorum(answers, faults.length > 0),
    ...(members.kind === 'known'
      ? [...memberObstacles(members.value), ...wrongAddresses(answers, members.value)]
      : [
          {
            code: 'MEMBERS_UNKNOWN',
            message: `could not read the member list: ${members.reason}`,
            remedy: 'Restore quorum, and make sure that the etcd user has permission to list members.',
          },
        ]),
    ...alarms(answers),
  ];
}

function severalGroups(answers: readonly Answer[]): Obstacle[] {
  const groups = new Set(answers.map((a) => a.spec.group));
  if (groups.size < 2) return [];
  return [
    {
      code: 'SEVERAL_GROUPS',
      message: `the cluster file defines several groups (${[...groups].join(', ')}), but an etcd cluster is a single replication group`,
      remedy: 'Create a separate cluster file for each etcd cluster.',
    },
  ];
}

const gatewayFaults = (answers: readonly Answer[]): Obstacle[] =>
  answers.flatMap(({ spec, fault }) => {
    const code = fault?.code === 'SYSTEM_REFUSED' ? 'NO_GATEWAY' : 'AUTH_REFUSED';
    // One that is being stopped ends connections too: where others answer us, our certificates are right.
    if (!fault || (code === 'AUTH_REFUSED' && answers.some((a) => a.first))) return [];
    const { message, remedy } = fault;
    return [{ code, node: spec.id, message, remedy }];
  });

const oldest = '3.5';

const tooOld = (answers: readonly Answer[]): Obstacle[] =>
  answers.flatMap(({ spec, first }) =>
    first && compareSeries(first.version, oldest) < 0
      ? [
          {
            code: 'VERSION_TOO_OLD',
            node: spec.id,
            message: `${spec.id} runs etcd ${first.version}, but rollgate requires ${oldest} or later`,
            remedy: `Upgrade to the latest ${oldest} release manually. See https://etcd.io/docs/v3.5/upgrades/upgrade_3_5/.`,
          },
        ]
      : [],
  );

function authRefused({ spec, forbidden }: Answer): Obstacle[] {
  if (forbidden === undefined) return [];
  const message = `${spec.id} denied access: ${forbidden}`;
  return [{ code: 'AUTH_REFUSED', node: spec.id, message, remedy: authRemedy }];
}

function quorum(answers: readonly Answer[], isFaulty: boolean): Obstacle[] {
  if (hasQuorum(answers)) return [];
  // Then it is not known, and refused for that.
  if (isFaulty || answers.some((a) => a.forbidden !== undefined)) return [];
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
    const who = m.node ?? (m.name || m.id);
    const at = `${who} (${m.peerUrls.join(', ')})`;
    const node = m.node === undefined ? {} : { node: m.node };
    const found: Obstacle[] = [];
    if (m.node === undefined) {
      found.push({
        code: 'FOREIGN_MEMBER',
        message: `member ${at} is not declared in the cluster file`,
        remedy: `Add the member to the cluster file, including its peer address in spec.settings.peers, or remove it with "etcdctl member remove ${hex(m.id)}".`,
      });
    }
    if (!m.started) {
      found.push({
        code: 'UNSTARTED_MEMBER',
        ...node,
        message: `member ${at} was added but has never started${m.role === 'voter' ? ', and it still counts toward the quorum size' : ''}`,
        remedy: `Start the member, or remove it with "etcdctl member remove ${hex(m.id)}".`,
      });
    } else if (m.role === 'learner') {
      found.push({
        code: 'LEARNER_LEFT_OVER',
        ...node,
        message: `member ${at} is a learner (non-voting member)`,
        remedy: `Promote the learner with "etcdctl member promote ${hex(m.id)}", or remove it with "etcdctl member remove ${hex(m.id)}".`,
      });
    }
    return found;
  });
}

/** An address that answers as another member would have the wrong node judged, and then stopped. */
const wrongAddresses = (answers: readonly Answer[], members: readonly ListedMember[]): Obstacle[] =>
  answers.flatMap((a) => {
    const message = wrongAddress(a, members);
    const remedy = `Correct the address of ${a.spec.id} or its entry in spec.settings.peers.`;
    return message === undefined ? [] : [{ code: 'WRONG_ADDRESS', node: a.spec.id, message, remedy }];
  });

export function wrongAddress(answer: Answer, members: readonly ListedMember[]): string | undefined {
  const { spec, status } = answer;
  const listed = members.find((m) => m.node === spec.id);
  if (!status || !listed || listed.id === status.memberId) return undefined;
  const other = members.find((m) => m.id === status.memberId);
  const who = other ? `member ${other.node ?? other.name}` : 'a server that is not in the member list';
  return `the client address of ${spec.id} (${spec.address}) reaches ${who}, but the peer address configured for ${spec.id} belongs to a different member`;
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
 * Alarms as the members' status reports them: to list them by the alarm call would be an entry in the raft log at every
 * look. An alarm is applied by every member, so that one which is up to date is enough; what has another form than
 * an alarm is reported as it is.
 */
function alarms(answers: readonly Answer[]): Obstacle[] {
  const nodeOf = (memberId: string): string | undefined =>
    answers.find((a) => a.status?.memberId === memberId)?.spec.id;
  const said = new Set(answers.flatMap((a) => a.status?.errors ?? []));
  const found = [...said]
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
        code: `ALARM_${kind}`,
        ...(node === undefined ? {} : { node }),
        message: `alarm ${kind} is active on ${node ?? `member ${memberId}`}`,
        remedy: alarmRemedies[kind] ?? 'See https://etcd.io/docs/v3.6/op-guide/maintenance/.',
      };
    });
  if (leaderOf(answers)) return found;
  return [
    ...found,
    {
      code: 'ALARMS_UNKNOWN',
      message: 'could not check for active alarms because no single reachable leader was found',
      remedy: 'Make sure that the cluster has a leader and that the worker can connect to it.',
    },
  ];
}
