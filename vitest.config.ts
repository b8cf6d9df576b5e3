import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { createReporter } from './lab/tests/reporter.js';
import { retry } from './lab/tests/retry.js';
import { sourceDirectories } from './lab/source-directories.js';

/* A project provides what the tests of one folder need. `lab/tests/parts.ts` assigns the files to tiers. */

const minutes = (n: number): number => n * 60_000;

/** Workflow code runs in the test process, without a Temporal server. */
const inProcess = {
  alias: { '@temporalio/workflow': join(import.meta.dirname, 'test/fakes/temporal/workflow.ts') },
};

/** Files share a process, because loading the sources again for each file would double the duration. */
const sharing = { isolate: false };

const setupFiles = ['test/setup/patterns.ts'];

/** Files run serially, because they all use the containers of `lab/machines/with-machines.sh`. */
const onMachines = { fileParallelism: false, setupFiles: [...setupFiles, 'test/setup/new-machines.ts'] };

/** @param needs files in `test/setup` that run once before the tests */
const project = (name: string, needs: readonly string[], limit: number, options = {}) => ({
  extends: true as const,
  test: {
    name,
    include: [`test/${name}/**/*.test.ts`],
    setupFiles,
    ...options,
    globalSetup: ['cleanup', ...needs].map((file) => `test/setup/${file}.ts`),
    // These limits only catch a hang. A busy host must not fail a test.
    testTimeout: limit,
    hookTimeout: limit,
    expect: { poll: { timeout: minutes(5) } },
  },
});

export default defineConfig({
  test: {
    pool: 'forks',
    // One more than the two cores of a CI host, because tests often wait for servers.
    maxWorkers: 3,
    maxConcurrency: 4,
    retry,
    reporters: ['default', createReporter(process.env['ROLLGATE_TEST_RESULTS'])],
    // Print one line for each file, and the output of failed tests only.
    slowTestThreshold: minutes(30),
    silent: 'passed-only',
    coverage: {
      include: sourceDirectories.map((directory) => `${directory}/**/*.ts`),
      reporter: ['text-summary', 'html'],
      reportsDirectory: '.cache/coverage',
      reportOnFailure: true,
    },
    projects: [
      project('unit', [], minutes(5), sharing),
      project('releases', [], minutes(10), sharing),
      project('saga', ['temporal'], minutes(10), { ...sharing, ...inProcess, maxConcurrency: 16 }),
      // These tests fetch the few binaries that they need while other tests run.
      project('smoke', ['temporal'], minutes(20)),
      project('random', [], minutes(60), { ...inProcess, include: ['test/random/model*.test.ts'] }),
      project('trains', [], minutes(240), { include: ['test/random/train*.test.ts'] }),
      project('adapters', ['programs'], minutes(20)),
      project('runs', ['programs', 'temporal'], minutes(20)),
      project('full', ['programs', 'temporal'], minutes(30), { maxConcurrency: 2 }),
      project('full-random', [], minutes(20), {
        include: ['test/random/clusters/*.test.ts'],
        fileParallelism: false,
      }),
      project('full-saga', ['temporal'], minutes(10), {
        ...sharing,
        include: ['test/saga/workflows/**/*.test.ts'],
        env: { ROLLGATE_TEST_ENGINE: 'temporal' },
        maxConcurrency: 8,
      }),
      ...(process.env['LAB_SSH_CONFIG'] === undefined
        ? []
        : [project('machines', ['temporal'], minutes(20), onMachines)]),
      ...(process.env['LAB_NODE_ADDRESS'] === undefined
        ? []
        : [project('kubernetes', ['temporal'], minutes(20), { fileParallelism: false, maxConcurrency: 3 })]),
    ],
  },
});
