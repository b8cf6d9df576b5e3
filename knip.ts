import type { KnipConfig } from 'knip';

/**
 * Configures knip, which reports unused files and exports. `entry` lists the files that are run by path or
 * imported by users, and `!` marks published code. With `--production`, only published code counts, so an
 * export that only tests use is reported as unused.
 */
const config: KnipConfig = ({ production = false }) => ({
  entry: [
    'client/{index,core,contracts,workflow}.ts!',
    'client/cli/main.ts!',
    'core/index.ts!',
    'worker/{index,liveness/thread}.ts!',
    'activities/probe/main.ts!',
    'worker/embedded/{supervisor-main,worker-main,auth/workflow-interceptors}.ts!',
    'test/support/embedded/auth-workflows.ts',
    'workflows/index.ts!',
    'client/adapter-templates/*.mts',
    'lab/{crash-matrix,worker-main}.ts',
    'lab/{bench,demo,pairs,patroni,prose,tests,tests/full,tests/release}/main.ts',
    'lab/build/*.{mjs,ts}',
    'lab/machines/programs.ts',
    'lab/clients/*.mjs',
    'lab/kubernetes/download.ts',
    'lab/patroni/{load,move}.ts',
    'test/{adapters,random,setup,support}/**/*.mjs',
    'test/setup/*.ts',
    'test/support/train/plugin.ts',
    'test/support/client/{waiting,racing,busy}-workflow.ts',
    'test/support/policy/foreign-workflow.ts',
    // This fake replaces @temporalio/workflow, so knip cannot see which of its exports are used.
    'test/fakes/temporal/workflow.ts',
  ],
  project: [
    '{core,workflows,adapters,activities,worker,client}/**/*.ts!',
    'client/adapter-templates/*.mts',
    '{lab,test}/**/*.{ts,mjs}',
    '*.{ts,js}',
    // These files are frozen copies from past releases.
    '!test/releases/*/**',
  ],
  // A module may export an internal helper for its tests.
  ignoreExportsUsedInFile: production,
  // These are system binaries that no npm package provides.
  ignoreBinaries: ['busctl', 'script', 'unshare', 'ip', 'nft', 'mount', 'umount'],
  treatConfigHintsAsErrors: true,
});
export default config;
