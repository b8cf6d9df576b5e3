import { formatBytes } from '../../../../../core/format.js';
import type { NodeId, Obstacle } from '../../../../../core/index.js';
import type { InPlaceLayout, TransferMode } from '../../../../../core/ports/in-place.js';
import type { Disk } from './disks.js';

export interface LayoutNode {
  readonly id: NodeId;
  readonly upstream: NodeId | undefined;
  readonly isDelayed: boolean;
  readonly isPromotable: boolean;
  /** Whether commits wait for this particular replica, as opposed to a quorum. */
  readonly isSynchronous: boolean;
  readonly disks: readonly Disk[];
}

interface LayoutInput {
  readonly primary: NodeId;
  readonly nodes: readonly LayoutNode[];
  /** The disk space for the catalogs and WAL of one new instance. */
  readonly instanceBytes: number;
  /** The mode that the operator requested. */
  readonly mode?: TransferMode | undefined;
}

/** Without a requested mode, selects the fastest one that works and permits a rollback. */
export function selectLayout(input: LayoutInput): { layout: InPlaceLayout; obstacles: Obstacle[] } {
  const evaluate = (mode: TransferMode) => {
    const layout = layoutFor(input, mode);
    return {
      layout,
      obstacles: [
        ...input.nodes.flatMap((node) => diskObstacles(input, layout, node)),
        ...rollbackRisks(layout),
      ],
    };
  };
  if (input.mode !== undefined) return evaluate(input.mode);
  const [link, clone, copy] = [evaluate('link'), evaluate('clone'), evaluate('copy')];
  const canLink = link.obstacles.every((o) => o.cause !== 'mode');
  return [link, clone, copy].find(({ obstacles }) => obstacles.length === 0) ?? (canLink ? link : copy);
}

function layoutFor({ primary, nodes }: LayoutInput, mode: TransferMode): InPlaceLayout {
  const downstreamOf = (id: NodeId) => nodes.filter((n) => n.upstream === id && !n.isDelayed);
  // The replicas of the spare cannot be converted, and commits should keep their synchronous standby.
  const cost = (node: LayoutNode): number => 2 * downstreamOf(node.id).length + Number(node.isSynchronous);
  const [candidate] = downstreamOf(primary)
    .filter((n) => n.isPromotable)
    .sort((a, b) => cost(a) - cost(b) || (a.id < b.id ? 1 : -1));
  const spare = mode === 'link' ? candidate?.id : undefined;
  const convertible = (id: NodeId): NodeId[] =>
    downstreamOf(id)
      .map((n) => n.id)
      .sort()
      .flatMap((replica) => (replica === spare ? [] : [replica, ...convertible(replica)]));
  return { primary, mode, replicas: convertible(primary), ...(spare !== undefined && { spare }) };
}

function diskObstacles(
  { instanceBytes }: LayoutInput,
  { primary, replicas, spare, mode }: InPlaceLayout,
  { id, disks }: LayoutNode,
): Obstacle[] {
  const isConverted = id === primary || replicas.includes(id);
  const unsupported = disks.find((disk) => isConverted && !disk.modes.includes(mode));
  if (unsupported)
    return [
      {
        code: 'PG_UPGRADE_DISK',
        node: id,
        cause: 'mode',
        message: `transfer mode ${mode} does not work for ${unsupported.path} on ${id}`,
        remedy: `Select another mode with --transfer-mode, or put the old and new data directories on one file system that supports ${mode === 'link' ? 'hard links' : 'reflinks'}.`,
      },
    ];
  // A rebuilt replica keeps its old data until finalization.
  const needsCopy = isConverted ? mode === 'copy' : id !== spare;
  // The trial on the primary has two instances and a dump.
  const overhead = (id === primary ? 3 : 1) * instanceBytes;
  return disks.flatMap((disk, i) => {
    const onDevice = disks.filter((d) => d.device === disk.device);
    const copyBytes = needsCopy ? 1.1 * onDevice.reduce((sum, d) => sum + d.dataBytes, 0) : 0;
    const needed = copyBytes + (i === 0 ? overhead : 0);
    if (onDevice[0] !== disk || disk.freeBytes >= needed) return [];
    return {
      code: 'PG_UPGRADE_DISK',
      node: id,
      cause: 'space',
      message: `${disk.path} on ${id} has ${formatBytes(disk.freeBytes)} of free disk space, but needs ${formatBytes(needed)} for ${needsCopy ? 'a second copy of the data' : 'the catalogs and WAL of the new version'}`,
      remedy: 'Free up disk space, or enlarge the volume.',
    };
  });
}

const rollbackRisks = ({ mode, spare }: InPlaceLayout): Obstacle[] =>
  mode !== 'link' || spare !== undefined
    ? []
    : [
        {
          code: 'PG_UPGRADE_NO_ROLLBACK',
          message:
            'link mode makes the old data unusable when the new version starts, and no replica can be kept for a rollback, so that start is the point of no return',
          remedy:
            'Add a promotable replica, or provide the disk space for --transfer-mode copy. Otherwise, verify your backup first.',
          acceptAs: 'no-rollback',
        },
      ];
