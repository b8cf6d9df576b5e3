import type { SecretResolver } from '../core/index.js';
import type { TrainPorts } from '../core/ports/train.js';
import { createNotify } from './notify.js';
import { unpack } from '../temporal/train-payload.js';
import { createMetric } from './prometheus.js';
import { createTrainRuns } from './runs.js';

/** With a client of the worker's own: that of an activity's context is experimental. */
export const createTrainPorts = ({
  secrets,
  ...temporal
}: Parameters<typeof createTrainRuns>[0] & { readonly secrets: SecretResolver }): TrainPorts => ({
  runs: createTrainRuns(temporal),
  metric: createMetric(secrets),
  notify: createNotify(secrets),
  unpack,
});
