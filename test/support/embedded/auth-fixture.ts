import { randomUUID } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Context } from '@temporalio/activity';
import { Client, Connection } from '@temporalio/client';
import { bundleWorkflowCode, DefaultLogger } from '@temporalio/worker';
import { openRequestAuth } from '../../../worker/embedded/auth/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { temporalAddress } from '../client/temporal.js';
import { connectWorker } from '../temporal-worker.js';
import { QuerySafeWorker } from '../../../worker/late-queries.js';

/** Starts an authenticating worker for `auth-workflows.ts`, with one client that has its key and one that does not. */
export async function startAuthFixture() {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-auth-'));
  const auth = await openRequestAuth(directory);
  const { code } = await bundleWorkflowCode({
    workflowsPath: inCheckout('test/support/embedded/auth-workflows.ts'),
    workflowInterceptorModules: [inCheckout('dist/worker/embedded/auth/workflow-interceptors.js')],
    logger: new DefaultLogger('ERROR'),
  });
  await writeFile(join(directory, 'bundle.js'), code);
  const connection = await Connection.connect({ address: temporalAddress() });
  const native = await connectWorker(temporalAddress());
  const dataConverter = { payloadCodecs: auth.payloadCodecs() };
  const taskQueue = randomUUID();
  const executed: string[] = [];
  const worker = await QuerySafeWorker.create({
    connection: native,
    taskQueue,
    dataConverter,
    workflowBundle: await auth.workflowBundle(join(directory, 'bundle.js')),
    interceptors: { activity: [auth.activityInterceptor] },
    // Every workflow task replays the history.
    maxCachedWorkflows: 0,
    activities: {
      echo(text: string) {
        executed.push(text);
        return Promise.resolve(text);
      },
      resume(text: string) {
        const context = Context.current();
        if (context.info.attempt > 1) return Promise.resolve(context.info.heartbeatDetails as unknown);
        context.heartbeat(text);
        throw new Error('the first attempt fails');
      },
    },
  });
  const running = worker.run();
  return {
    auth,
    directory,
    taskQueue,
    executed,
    owner: new Client({ connection, dataConverter, interceptors: auth.clientInterceptors }),
    other: new Client({ connection }),
    async stop() {
      worker.shutdown();
      await running;
      await Promise.all([native.close(), connection.close(), rm(directory, { recursive: true })]);
    },
  };
}
