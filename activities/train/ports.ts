import type { SecretResolver } from '../../core/index.js';
import type { TrainPorts } from '../../core/ports/train.js';
import { createNotify } from '../hooks/notify.js';
import { unpack } from '../../adapters/temporal/train-payload.js';
import { createMetric } from '../hooks/prometheus.js';
import { createTrainRuns } from './runs.js';

/** The worker supplies the Temporal client, because the client in the activity context is experimental. */
export const createTrainPorts = ({
  secrets,
  ...temporal
}: Parameters<typeof createTrainRuns>[0] & { readonly secrets: SecretResolver }): TrainPorts => ({
  runs: createTrainRuns(temporal),
  metric: createMetric(secrets),
  notify: createNotify(secrets),
  unpack,
});
