import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import type { ClusterSpec } from '../../../core/index.js';
import { storedProgress } from '../../../core/train/state.js';
import { packTrain } from '../../../adapters/temporal/train-payload.js';
import { payloadsIn, statusesOf } from '../../support/train/trains.js';
import { createFleetLab } from '../../support/train/workers.js';

/*
 * Run with `--silent=false` to see the measurements. `ROLLGATE_UPGRADES=1000` upgrades every cluster. By
 * default, most clusters already run the target version, so their runs need far fewer events. If
 * `ROLLGATE_RUNS` is below 1000, the remaining clusters are only planned.
 */
const upgrades = Number(process.env['ROLLGATE_UPGRADES'] ?? 20);
const runs = Number(process.env['ROLLGATE_RUNS'] ?? 1000);
const [size, soakMs, hours] = [1000, 5000, 3_600_000];

it(
  'R-TRAIN-1: one worker handles 1,000 clusters within 1 GiB of memory and 512 KiB of state, and starts no wave early',
  { timeout: 4 * hours },
  async () => {
    const fleetLab = await createFleetLab();
    onTestFinished(() => fleetLab.close());
    const worker = await fleetLab.worker(await fleetLab.build());
    const isOld = (i: number): boolean => i < upgrades / 2 || i >= size - upgrades / 2;
    const clusters = Array.from({ length: size }, (_, i): ClusterSpec => {
      const cluster = fleetLab.cluster(isOld(i) ? '1.0' : '1.1');
      const wave = i < 10 ? 'canary' : i < runs / 2 ? 'early' : i < runs - 10 ? 'late' : 'last';
      // Identical documents would compress unrealistically well.
      const nodes = cluster.nodes.map((n) => ({
        ...n,
        address: `${randomUUID().slice(0, 18)}.example:5432`,
      }));
      return { ...cluster, nodes, labels: { wave, product: `product-${i % 200}` } };
    });
    const wave = (name: string, fields: object) => ({
      name,
      clusters: { wave: name },
      apart: ['product'],
      ...fields,
    });
    const train = await fleetLab.start(clusters, {
      lookEvery: undefined,
      waves: [
        wave('canary', { atOnce: 5, soak: `${soakMs}ms` }),
        wave('early', { atOnce: 50 }),
        wave('late', { atOnce: 50 }),
        wave('last', { atOnce: 5, approval: true }),
      ],
    });
    // Poll the memo, because frequent queries would add load to the worker.
    await expect
      .poll(async () => (await train.handle.describe()).memo, { interval: 3000, timeout: 4 * hours })
      .toSatisfy(
        (memo?: Record<string, unknown>) => memo?.['needsPerson'] === true || memo?.['status'] === 'halted',
      );
    const { progress } = await train.status();
    expect(progress.halt).toBeUndefined();
    await train.control('approve', { planHash: progress.approval?.hash });
    const end = await train.result();
    await worker.stop();

    const runsOf = (name: string) =>
      end.fleet.clusters
        .filter((c) => c.wave === name)
        .map((c) => storedProgress(end, c.name))
        .filter((c) => c.runId);
    const lastEnd = (name: string): number =>
      Math.max(...runsOf(name).map((run) => Date.parse(run.startedAt ?? '') + (run.tookMs ?? NaN)));
    const cleared = {
      canary: Date.parse(end.startedAt),
      early: Date.parse(end.progress.waves['canary']?.doneAt ?? '') + soakMs,
      late: lastEnd('early'),
      last: Date.parse(end.requests[0]?.at ?? ''),
    };
    const delaysMs = Object.entries(cleared).map(
      ([name, at]) => Math.min(...runsOf(name).map((run) => Date.parse(run.startedAt ?? ''))) - at,
    );
    const histories = await train.histories();
    const sizes = histories.map((history) => payloadsIn(history).map((payload) => payload.length));
    const { packs } = packTrain(end.spec, clusters);
    const upgraded = Object.fromEntries(clusters.map(({ name }) => [name, runsOf('canary')[0]]));
    const figures = {
      upgrades,
      runs: Object.values(end.progress.clusters).filter((c) => c.runId).length,
      tookMs: Date.parse(end.progress.endedAt ?? '') - cleared.canary,
      peakBytes: fleetLab.peakOf(worker),
      // The size includes every cluster's result and the packed documents.
      stateBytes: JSON.stringify({ ...end, packs }).length,
      ifAllWereUpgradedBytes: JSON.stringify({
        ...end,
        packs,
        progress: { ...end.progress, clusters: upgraded },
      }).length,
      largestPayloadBytes: Math.max(...sizes.flat()),
      historyBytes: sizes.map((each) => each.reduce((sum, bytes) => sum + bytes, 0)),
      delaysMs,
    };
    console.log(JSON.stringify(figures));

    expect([end.progress.status, worker.pids.length]).toEqual(['completed', 1]);
    expect(statusesOf(end)).toEqual(clusters.map((_, i) => (isOld(i) ? 'done' : 'already')));
    for (const cluster of clusters)
      expect(fleetLab.model(cluster).nodes.map((n) => n.version)).toEqual(['1.1', '1.1']);
    expect(figures.peakBytes).toBeLessThan(2 ** 30);
    expect(
      Math.max(figures.stateBytes, figures.ifAllWereUpgradedBytes, figures.largestPayloadBytes),
    ).toBeLessThan(512 * 1024);
    expect(Math.min(...delaysMs)).toBeGreaterThanOrEqual(0);
  },
);
