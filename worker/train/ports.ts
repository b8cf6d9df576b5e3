import { Client, type DataConverter } from '@temporalio/client';
import type { SecretResolver } from '../../core/index.js';
import type { TrainPorts } from '../../core/ports/train.js';
import type { TemporalConnection } from '../connection.js';
import { createNotify } from './notify.js';
import { unpack } from './packs.js';
import { createMetric } from './prometheus.js';
import { createTrainRuns } from './runs.js';

interface Options extends TemporalConnection {
  readonly taskQueue: string;
  readonly secrets: SecretResolver;
  /** Search attributes that the namespace lacks. */
  readonly missing: readonly string[];
  readonly dataConverter?: DataConverter;
}

/** With a client of the worker's own: that of an activity's context is experimental. */
export const createTrainPorts = ({
  connection,
  namespace,
  dataConverter,
  secrets,
  ...options
}: Options): TrainPorts => ({
  runs: createTrainRuns({
    ...options,
    connection,
    client: new Client({ connection, namespace, dataConverter }),
  }),
  metric: createMetric(secrets),
  notify: createNotify(secrets),
  unpack,
});
