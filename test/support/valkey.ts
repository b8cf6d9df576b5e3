import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { outcomeOf, type RunState } from '../../core/index.js';
import type { ValkeyCluster } from '../../lab/valkey/cluster.js';
import type { Summary } from '../../activities/report/summary-schema.js';
import { runLog } from '../machines/upgrade.js';

/* Assertions on the results and reports of Valkey Cluster upgrades. */

interface Shard {
  readonly id: string;
  readonly acknowledged: number;
  readonly lost: number;
  readonly gapMs: number;
  /** The write gap of the shard's switchover. */
  readonly moveMs: number | undefined;
}

/**
 * Returns the shard results from `summary.json` and verifies that the HTML report agrees.
 * @param artifacts the directory with the artifacts of all runs
 */
export async function shardsReported(artifacts: string, state: RunState): Promise<Shard[]> {
  const read = (file: string) => readFile(join(artifacts, state.run.id, file), 'utf8');
  const { writes, switchovers } = JSON.parse(await read('summary.json')) as Summary;
  const groups = writes?.groups ?? [];
  const [, table = ''] = /<h2>Shards<\/h2>(.*?)<\/section>/s.exec(await read('report.html')) ?? [];
  const rows = table.split('</tr>');
  for (const { id, longestGapMs } of groups)
    expect(rows.find((row) => row.includes(`<b>${id}</b>`))).toContain(
      `>${Math.round(longestGapMs ?? NaN)} ms (`,
    );
  return groups.map((g) => {
    const move = switchovers.find((s) => s.group === g.id);
    return { ...g, gapMs: g.longestGapMs ?? 0, moveMs: move?.writeGapMs ?? move?.writeGapAtMostMs };
  });
}

/**
 * Expects every node to run `version`, and each shard to report one switchover, a write gap and no lost
 * writes.
 */
export async function expectRolled(
  { sample, artifacts }: { readonly sample: ValkeyCluster; readonly artifacts: string },
  state: RunState,
  version: string,
): Promise<void> {
  const { nodes } = sample.cluster;
  const groups = [...new Set(nodes.map((n) => n.group))];
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  for (const { id } of nodes) expect(await sample.version(id)).toBe(version);
  expect(state.switchovers.map((s) => s.group)).toEqual(groups);
  expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
  const shards = await shardsReported(artifacts, state);
  expect(shards.map(({ id, lost }) => ({ id, lost }))).toEqual(groups.map((id) => ({ id, lost: 0 })));
  for (const { acknowledged, gapMs } of shards) {
    expect(acknowledged).toBeGreaterThan(0);
    expect(gapMs).toBeGreaterThan(0);
  }
  for (const { id } of nodes)
    await expect.poll(() => sample.call(id, 'DBSIZE'), { timeout: 30_000 }).toBe('0');
  console.log(
    version,
    shards
      .map((s) => `${s.id}: ${s.acknowledged} writes, gap ${s.gapMs} ms, ${s.moveMs} at the move`)
      .join('; '),
  );
}
