import type { Gap, GroupLedger } from '../../../core/index.js';
import type { UpgradeRunState } from '../../../core/kinds/rolling-upgrade/types.js';
import { at, finishedRun } from './fixture.js';

/* The run state of a rolling upgrade of a sharded cluster, for report tests. */

const shards = ['a', 'b', 'c'];
const gap = (ms: number, from: number): Gap => ({ ms, from: at(from), to: at(from + ms / 1000) });

/**
 * The write gaps per shard. Shard b is down for five seconds while a and c switch over. The switchover of c
 * is too short to be among its longest gaps.
 */
const gaps = [
  [gap(431, 10.2), gap(20, 3)],
  [gap(5000, 8), gap(180, 25.2)],
  [gap(70, 33), gap(25, 2)],
];
const movedAt = [10, 25, 11.5];

/** Returns a run on three shards of two nodes each, listed in interleaved order: a1, b1, c1, a2, b2, c2. */
export function shardedRun(lost = 0): UpgradeRunState {
  const base = finishedRun();
  const [node] = base.nodes;
  if (!node || !base.writes) throw new Error('the fixture has nodes and writes');
  const nodes = [1, 2].flatMap((n) =>
    shards.map((group, i) => ({
      ...node,
      id: `${group}${n}`,
      group,
      roleBefore: n === 1 ? 'primary' : 'replica',
      roleAfter: n === 1 ? 'replica' : 'primary',
      startedAt: at(n === 1 ? 28 + i * 5 : 1 + i * 3),
      endedAt: at(n === 1 ? 32 + i * 5 : 3.5 + i * 3),
    })),
  );
  const switchovers = shards.map((group, i) => {
    const start = movedAt[i] ?? 0;
    return {
      group,
      from: `${group}1`,
      to: `${group}2`,
      epochBefore: 1,
      epochAfter: 2,
      result: 'done' as const,
      startedAt: at(start),
      promotedAt: at(start + 0.6),
      endedAt: at(start + 1),
    };
  });
  const groups = shards.map((id, i): GroupLedger => ({
    id,
    writers: 2,
    acknowledged: 16_071,
    lost: id === 'b' ? lost : 0,
    unknown: 1,
    writeGaps: gaps[i] ?? [],
    readGaps: [gap(60 + i, 4)],
  }));
  const allGaps = (of: 'writeGaps' | 'readGaps'): Gap[] =>
    groups.flatMap((g) => g[of].map((own) => ({ ...own, group: g.id }))).sort((a, b) => b.ms - a.ms);
  const step = (id: string, { startedAt, endedAt }: { startedAt: string; endedAt: string }) =>
    ({ id, title: id, startedAt, endedAt, result: 'done' }) as const;
  return {
    ...base,
    nodes,
    switchovers,
    samples: [],
    faults: [],
    decisions: [],
    gates: [],
    plan: base.plan && {
      ...base.plan,
      steps: [],
      notes: [],
      means: { switchover: 'transfer', backup: false },
    },
    steps: [
      ...nodes.map((n) => step(`replace/${n.id}`, n)),
      ...switchovers.map((h) => step(`switchover/${h.group}`, h)),
    ],
    timeline: nodes.flatMap(({ id, startedAt, endedAt }) => [
      { at: startedAt, kind: 'node' as const, node: id, text: `${id} upgrading` },
      { at: endedAt, kind: 'node' as const, node: id, text: `${id} complete` },
    ]),
    writes: {
      ...base.writes,
      lost,
      writers: 6,
      groups,
      writeGaps: allGaps('writeGaps'),
      readGaps: allGaps('readGaps'),
      longestWait: { ...gap(4990, 8), client: 'writer-1', group: 'b' },
    },
  };
}
