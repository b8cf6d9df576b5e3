import type { TestProject } from 'vitest/node';
import { startTemporal } from '../../lab/temporal.js';
import { connectTemporal, registerSearchAttributes } from '../../temporal/connection.js';

declare module 'vitest' {
  interface ProvidedContext {
    /** `host:port` of the Temporal server of this test run. */
    temporalAddress: string;
  }
}

/** Fewer steps from a task to the worker that takes it: a third of the server's work for a run. */
export const settings = {
  'system.enableActivityEagerExecution': 'true',
  'matching.numTaskqueueReadPartitions': '1',
  'matching.numTaskqueueWritePartitions': '1',
  // Else a run that a test deletes is there for another minute.
  'history.transferProcessorEnsureCloseBeforeDelete': 'false',
};

/**
 * One Temporal server for the whole run. Tests find the address in `ROLLGATE_TEST_TEMPORAL` or by
 * `inject('temporalAddress')`.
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
