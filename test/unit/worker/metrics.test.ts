import type { Client } from '@temporalio/client';
import type { MetricMeter } from '@temporalio/common';
import { pino } from 'pino';
import { expect, it } from 'vitest';
import { publishMetrics } from '../../../worker/metrics.js';

/** Refreshes once and returns the series of the cluster. The client can only list, so a query would fail. */
async function seriesOf(oldestFirst: readonly string[]): Promise<string[]> {
  const executions = oldestFirst.map((text, index) => {
    const [name, phase] = text.split(' ');
    return {
      workflowId: 'rollgate/orders',
      status: { name },
      startTime: new Date(index),
      memo: phase === 'launcher' ? { launcher: {} } : {},
      typedSearchAttributes: { get: () => phase },
    };
  });
  const client = { workflow: { list: () => executions.toReversed() } } as unknown as Client;
  const series: string[] = [];
  const createGauge = (name: string) => ({
    set(value: number, { rollgate_cluster: cluster, ...labels }: Record<string, string> = {}) {
      if (cluster === 'orders' && value === 1) series.push([name, ...Object.values(labels)].join(' '));
    },
  });
  const stop = new AbortController();
  const loop = publishMetrics(
    client,
    'queue',
    { createGauge } as unknown as MetricMeter,
    pino(),
    stop.signal,
  );
  stop.abort();
  await loop;
  return series;
}

it.each([
  [['RUNNING blocked', 'RUNNING launcher'], 'rollgate_run_phase blocked'],
  [['RUNNING blocked', 'FAILED planning'], 'rollgate_run_phase blocked'],
  [['CONTINUED_AS_NEW blocked'], 'rollgate_run_phase blocked'],
  [['FAILED failed', 'RUNNING rolling'], 'rollgate_run_phase working'],
  [['RUNNING'], 'rollgate_run_phase unknown'],
  [['FAILED failed', 'COMPLETED completed'], 'rollgate_run_outcome completed'],
  [['CONTINUED_AS_NEW blocked', 'FAILED rolled-back'], 'rollgate_run_outcome rolled-back'],
  [['TERMINATED blocked'], 'rollgate_run_outcome terminated'],
  [['TIMED_OUT rolling'], 'rollgate_run_outcome failed'],
])('the executions %j are reported as %s', async (executions, series) => {
  expect(await seriesOf(executions)).toEqual([series]);
});
