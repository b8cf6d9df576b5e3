import { TestWorkflowEnvironment } from '@temporalio/testing';

/**
 * Usage: `node temporal-download.js VERSION DIRECTORY`. Makes the SDK download the Temporal CLI by starting a
 * test server once. `temporal-binary.ts` runs this script as a child process with a timeout.
 */
const [version = '', downloadDir = ''] = process.argv.slice(2);
const executable = { type: 'cached-download', version, downloadDir } as const;
const server = await TestWorkflowEnvironment.createLocal({ server: { executable } });
await server.teardown();
