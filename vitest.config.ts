import { join } from 'node:path';
import { defineConfig } from 'vitest/config';

const minutes = (n: number) => n * 60_000;

/** Workflow code runs in the process of the test, with no server. */
const inProcess = {
  alias: { '@temporalio/workflow': join(import.meta.dirname, 'test/fakes/temporal/workflow.ts') },
};

/** The same tests on a real server, with the workflows as a worker has them. */
const onTemporal = {
  include: ['test/saga/workflows/**/*.test.ts'],
  env: { ROLLGATE_TEST_ENGINE: 'temporal' },
  isolate: false,
  maxConcurrency: 8,
};

/** What the tests of a folder need is made ready once, before them. */
const project = (name: string, needs: readonly string[], limit: number, options = {}) => ({
  extends: true as const,
  test: {
    name,
    include: [`test/${name}/**/*.test.ts`],
    exclude: [long],
    ...options,
    globalSetup: ['leave-nothing', ...needs].map((file) => `test/setup/${file}.ts`),
    setupFiles: ['test/setup/patterns.ts'],
    // A busy machine makes tests slow, not red. What waits inside a test gives up long before, and cleans up.
    testTimeout: limit,
    hookTimeout: limit,
  },
});

/**
 * A worker process loads the project once for all its files: half of the time would go into that. Their tests share
 * nothing that changes.
 */
const sharing = { isolate: false };

/** What takes more than half a minute on two cores: CI runs these after the others, so that those are soon done. */
const long = 'test/**/*.long.test.ts';

/** Real servers on a machine that others use too: a test that fails is asked once more, and shown as tried again. */
const again = { retry: 1 };

/** With it tests take the modules that run programs on other machines from a package, whose `dist` it names. */
const packed = process.env['ROLLGATE_PACKED'];
const fromPackage = {
  find: /^(?:\.\.\/)+((?:machines|platforms|systems)\/.+\.js)$/,
  replacement: `${packed ?? ''}/$1`,
};

export default defineConfig({
  resolve: { alias: packed === undefined ? [] : [fromPackage] },
  test: {
    pool: 'forks',
    maxWorkers: 2,
    maxConcurrency: 4,
    // A line a file, and what a test prints only where it fails.
    slowTestThreshold: minutes(30),
    silent: 'passed-only',
    projects: [
      project('unit', [], minutes(5), sharing),
      project('releases', [], minutes(10), sharing),
      project('saga', ['temporal'], minutes(10), { ...sharing, ...inProcess, maxConcurrency: 16 }),
      project('random', [], minutes(60), { ...inProcess, include: ['test/random/model.test.ts'] }),
      project('trains', [], minutes(240), { include: ['test/random/train.test.ts'] }),
      project('adapters', ['programs'], minutes(20), again),
      project('runs', ['programs', 'temporal'], minutes(20), again),
      project('long', ['programs', 'temporal'], minutes(20), { ...again, include: [long], exclude: [] }),
      project('full', ['programs', 'temporal'], minutes(40)),
      project('full-random', ['programs', 'temporal'], minutes(20), {
        include: ['test/random/cluster.test.ts'],
      }),
      project('full-saga', ['temporal'], minutes(10), onTemporal),
      // Only beside the machines of lab/machines/with-machines.sh, which all its files share.
      ...(process.env['LAB_SSH_CONFIG'] === undefined
        ? []
        : [
            project('machines', ['temporal'], minutes(20), {
              ...{ ...again, fileParallelism: false },
              exclude: ['test/machines/full/**'],
            }),
            project('full-machines', ['temporal'], minutes(20), {
              ...{ fileParallelism: false, include: ['test/machines/full/**/*.test.ts'] },
            }),
          ]),
    ],
  },
});
