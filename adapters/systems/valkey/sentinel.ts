import type { GroupId, NodeId, Observed, Obstacle } from '../../../core/index.js';
import { orUnknown } from '../failures.js';
import { type Call, type Fields, parsePairs } from './connection.js';
import { findPeer, type Peer, type Valkey } from './context.js';

/** One Sentinel's view of a group. Sentinel refreshes its information about a node every 10 seconds. */
export interface SentinelView {
  readonly address: string;
  readonly primary: Peer;
  readonly isFailingOver: boolean;
  readonly downAfterMs: number;
  /** The number of Sentinels that this one is connected to, including itself. */
  readonly sentinels: number;
  readonly replicas: readonly (Peer & { readonly priority: number; readonly isEligible: boolean })[];
}

/** The channel to which every Sentinel subscribes on the nodes that it monitors. */
export const helloChannel = '__sentinel__:hello';

export const monitoredName = ({ settings }: Valkey, group: GroupId): string =>
  settings.sentinel?.name ?? group;

const isUp = ({ flags = '' }: Fields): boolean => !/down|disconnected/.test(flags);

export async function readSentinel(
  v: Valkey,
  group: GroupId,
  address: string,
  call: Call,
): Promise<SentinelView> {
  const name = monitoredName(v, group);
  const list = async (kind: string): Promise<Fields[]> =>
    (await call<string[][]>('SENTINEL', kind, name)).map(parsePairs);
  const [primary, replicas, others] = await Promise.all([
    call<string[]>('SENTINEL', 'MASTER', name).then(parsePairs),
    list('REPLICAS'),
    list('SENTINELS'),
  ]);
  const downAfterMs = Number(primary['down-after-milliseconds']);
  const describe = async (replica: Fields) => ({
    ...(await findPeer(v, replica['ip'], replica['port'])),
    priority: Number(replica['slave-priority']),
    // These limits are stricter than Sentinel's own, so that they still hold when Sentinel selects a replica.
    isEligible:
      isUp(replica) &&
      Number(replica['last-ok-ping-reply']) < 2500 &&
      Number(replica['info-refresh']) < (isUp(primary) ? 15_000 : 2500) &&
      Number(replica['master-link-down-time']) < downAfterMs,
  });
  return {
    address,
    primary: await findPeer(v, primary['ip'], primary['port']),
    isFailingOver: primary['flags']?.includes('failover_in_progress') === true,
    downAfterMs,
    sentinels: others.filter(isUp).length + 1,
    replicas: await Promise.all(replicas.map(describe)),
  };
}

export const readSentinels = (v: Valkey, group: GroupId): Promise<Observed<SentinelView>[]> =>
  Promise.all(
    (v.settings.sentinel?.addresses ?? []).map((address) =>
      orUnknown(
        v.onSentinel(address, (call) => readSentinel(v, group, address, call)),
        v.ctx,
      ),
    ),
  );

export function whyDisagrees(
  { address, primary, isFailingOver }: SentinelView,
  node: NodeId,
): string | undefined {
  if (isFailingOver) return `Sentinel ${address} is performing a failover`;
  if (primary.node === node) return undefined;
  return `Sentinel ${address} reports ${primary.node ?? primary.address} as the primary instead of ${node}`;
}

export const sentinelsAgree = async (v: Valkey, group: GroupId, primary: NodeId): Promise<boolean> =>
  (await readSentinels(v, group)).every(
    (s) => s.kind === 'unknown' || whyDisagrees(s.value, primary) === undefined,
  );

/**
 * Sentinel selects the lowest `replica-priority` other than 0. See
 * https://valkey.io/topics/sentinel/#replica-selection-and-priority.
 */
export function whyNotSelected({ address, replicas }: SentinelView, node: NodeId): string | undefined {
  const candidate = replicas.find((r) => r.node === node && r.isEligible && r.priority > 0);
  if (!candidate) return `Sentinel ${address} does not consider ${node} a healthy replica`;
  const rival = replicas.find((r) => r.node !== node && r.priority > 0 && r.priority <= candidate.priority);
  return (
    rival &&
    `Sentinel ${address} does not prefer ${node} (replica-priority ${candidate.priority}) to ${rival.node ?? rival.address} (${rival.priority})`
  );
}

export function sentinelObstacles(
  sentinels: readonly Observed<SentinelView>[],
  primary: NodeId | undefined,
): Obstacle[] {
  return sentinels.flatMap((sentinel): Obstacle[] => {
    if (sentinel.kind === 'known' && sentinel.value.sentinels > sentinels.length) {
      const message = `${sentinel.value.sentinels} Sentinels monitor the primary, but the cluster file lists ${sentinels.length}`;
      return [
        { code: 'TOPOLOGY_MISMATCH', message, remedy: 'List all Sentinels in settings.sentinel.addresses.' },
      ];
    }
    const message =
      sentinel.kind === 'unknown' ? sentinel.reason : primary && whyDisagrees(sentinel.value, primary);
    const remedy =
      'Make sure that every Sentinel is running and reports the current primary, and check the name, user and password in settings.sentinel.';
    return message === undefined ? [] : [{ code: 'SENTINEL_NOT_READY', message, remedy }];
  });
}
