import type { Gap, GroupLedger, UpgradeRunState } from '../../../core/index.js';
import { at, finishedRun } from './fixture.js';

const shards = ['a', 'b', 'c'];
const gap = (ms: number, from: number): Gap => ({ ms, from: at(from), to: at(from + ms / 1000) });

/** Shard b is dark for five seconds, also while a and c switch over; the switchover of c is none of its longest gaps. */
const gaps = [
  [gap(431, 10.2), gap(20, 3)],
  [gap(5000, 8), gap(180, 25.2)],
  [gap(70, 33), gap(25, 2)],
];
const movedAt = [10, 25, 11.5];

/** Three shards of two nodes, which the file names in turns: a1, b1, c1, a2, b2, c2. */
export function shardedRun(lost = 0): UpgradeRunState {
  const whole = finishedRun();
  const [node] = whole.nodes;
  if (!node || !whole.writes) throw new Error('the fixture has nodes and writes');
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
  const over = (of: 'writeGaps' | 'readGaps'): Gap[] =>
    groups.flatMap((g) => g[of].map((own) => ({ ...own, group: g.id }))).sort((a, b) => b.ms - a.ms);
  const step = (id: string, { startedAt, endedAt }: { startedAt: string; endedAt: string }) =>
    ({ id, title: id, startedAt, endedAt, result: 'done' }) as const;
  return {
    ...whole,
    nodes,
    switchovers,
    samples: [],
    faults: [],
    decisions: [],
    gates: [],
    plan: whole.plan && {
      ...whole.plan,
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
      ...whole.writes,
      lost,
      writers: 6,
      groups,
      writeGaps: over('writeGaps'),
      readGaps: over('readGaps'),
      longestWait: { ...gap(4990, 8), client: 'writer-1', group: 'b' },
    },
  };
}
