import { expect, it } from 'vitest';
import { ClusterSpec } from '../../../core/index.js';
import { ProbeConfig } from '../../../activities/probe/files.js';
import { Model } from '../../fakes/model.js';

it('the probe reads a cluster whose durations are already parsed', () => {
  const cluster = ClusterSpec.parse({
    ...new Model().cluster('orders'),
    windows: [{ from: '09:00', to: '17:00', timezone: 'UTC', reserve: '10m' }],
    checks: [{ name: 'smoke', command: ['true'], timeout: '4s' }],
  });
  const config = { runId: 'r', cluster, also: cluster, writers: 1, interval: 50, timeout: 5000 };
  expect(ProbeConfig.parse(JSON.parse(JSON.stringify(config)))).toEqual(config);
});
