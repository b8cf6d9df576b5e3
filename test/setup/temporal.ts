import type { TestProject } from 'vitest/node';
import { startTemporal } from '../../lab/temporal.js';
import { connectTemporal, registerSearchAttributes } from '../../adapters/temporal/connection.js';

declare module 'vitest' {
  interface ProvidedContext {
    /** `host:port` of the Temporal server of this test run. */
    temporalAddress: string;
  }
}

/** Server settings that shorten task dispatch, which reduces the server's work for each run. */
export const settings = {
  'system.enableActivityEagerExecution': 'true',
  'matching.numTaskqueueReadPartitions': '1',
  'matching.numTaskqueueWritePartitions': '1',
  // Otherwise a run that a test deletes remains visible for another minute.
  'history.transferProcessorEnsureCloseBeforeDelete': 'false',
};

/**
 * Starts the Temporal server that all tests share. Its address is available in `ROLLGATE_TEST_TEMPORAL` and
 * from `inject('temporalAddress')`.
 */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const temporal = await startTemporal({ settings, onProgress: (line) => console.error(line) });
  process.env['ROLLGATE_TEST_TEMPORAL'] = temporal.address;
  process.env['TEMPORAL_ADDRESS'] = temporal.address;
  const { connection, namespace } = await connectTemporal();
  await registerSearchAttributes(connection, namespace);
  await connection.close();
  project.provide('temporalAddress', temporal.address);
  return () => temporal.stop();
}
