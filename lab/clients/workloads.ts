import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client, Connection } from '@temporalio/client';
import { inCheckout } from '../checkout.js';
import { preparePostgres } from '../postgres/binaries.js';
import { until } from '../postgres/sample-cluster.js';
import { pythonWith } from '../python.js';
import { setUpTemporalOnPostgres } from '../temporal-on-postgres.js';

/* Real programs whose statements a rehearsal must be able to run. */

/** Role `app` owns the empty database `app`, and has the password `app`. */
interface Site {
  readonly port: number;
  /** An empty working directory. */
  readonly cwd: string;
}

/** Creates the program's schema, and returns a function that makes the program work for a while. */
type Application = (site: Site) => Promise<() => Promise<unknown>>;

const runnerFor =
  ({ port, cwd }: Site) =>
  (program: string, ...args: string[]) =>
    promisify(execFile)(program, args, {
      cwd,
      env: {
        ...process.env,
        PGHOST: '127.0.0.1',
        PGPORT: String(port),
        PGUSER: 'app',
        PGPASSWORD: 'app',
        PGDATABASE: 'app',
      },
    });

const pgbench: Application = async (site) => {
  const [run, binary] = [runnerFor(site), join((await preparePostgres('18.4')).directory, 'bin/pgbench')];
  await run(binary, '--initialize', '--scale=2');
  return async () => {
    for (const protocol of ['simple', 'prepared'])
      await run(binary, '--no-vacuum', '--client=2', '--transactions=1000', `--protocol=${protocol}`);
  };
};

const wagtail: Application = async (site) => {
  const run = runnerFor(site);
  const python = await pythonWith(
    'wagtail',
    '8.1.1',
    'django==6.1.4',
    'psycopg==3.3.11',
    'psycopg-binary==3.3.11',
  );
  const script = inCheckout('lab/clients/wagtail_site.py');
  await run(python, '-B', '-m', 'wagtail.bin.wagtail', 'start', 'site_', '.');
  await run(python, '-B', script, 'setup');
  return () => run(python, '-B', script, 'use');
};

const temporal: Application = async ({ port, cwd }) => {
  const { address, start } = await setUpTemporalOnPostgres([port], cwd);
  return async () => {
    const kill = start();
    try {
      await runWorkflows(address);
    } finally {
      await kill();
    }
  };
};

/** The server's own worker completes its system workflows. These stay without a worker, and are terminated. */
async function runWorkflows(address: string): Promise<void> {
  const connection = Connection.lazy({ address });
  try {
    const { workflow } = new Client({ connection, namespace: 'temporal-system' });
    await until('Temporal is serving', async () => (await workflow.count()).count > 0);
    for (let i = 0; i < 100; i++) {
      const handle = await workflow.start('order', {
        taskQueue: 'orders',
        workflowId: `order-${i}`,
        args: [i],
      });
      await handle.signal('paid');
      await handle.fetchHistory();
      if (i % 2 === 0) await handle.terminate();
      await workflow.count(`WorkflowType = 'order' GROUP BY ExecutionStatus`);
      await workflow
        .list({ query: `ExecutionStatus = 'Running'`, pageSize: 10 })
        [Symbol.asyncIterator]()
        .next();
    }
  } finally {
    await connection.close();
  }
}

export const applications = { pgbench, wagtail, temporal };
