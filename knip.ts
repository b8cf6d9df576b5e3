import type { KnipConfig } from 'knip';

/**
 * What is begun by its path, and what others import of the package; `!` marks what the package itself has. With
 * `--production` nothing else counts: what only a test uses, nobody uses.
 */
const config: KnipConfig = ({ production = false }) => ({
  entry: [
    'client/{index,core,contracts}.ts!',
    'client/cli/main.ts!',
    'core/index.ts!',
    'worker/index.ts!',
    'probe/main.ts!',
    'workflows/index.ts!',
    'client/adapter-templates/*.mts',
    'lab/{crash-matrix,temporal-download,worker-main}.ts',
    'lab/{bench,demo,pairs,patroni,prose,tests}/main.ts',
    'lab/build/*.{mjs,ts}',
    'lab/machines/programs.ts',
    'lab/patroni/{load,move}.ts',
    'test/{adapters,random,setup,support}/**/*.mjs',
    'test/setup/*.ts',
    'test/support/train/plugin.ts',
    // Stands in for @temporalio/workflow, of which each workflow takes what it needs.
    'test/fakes/temporal/workflow.ts',
  ],
  project: [
    '{core,workflows,activities,util,shell,systems,hosts,routers,compat,registry,temporal,probe,report,trains,discovery,conformance,worker,client}/**/*.ts!',
    'client/adapter-templates/*.mts',
    '{lab,test}/**/*.{ts,mjs}',
    '*.{ts,js}',
    // As it was released.
    '!test/releases/*/**',
  ],
  // A test may look at what only its own file uses.
  ignoreExportsUsedInFile: production,
  // Programs of the machine: no package has them.
  ignoreBinaries: ['go', 'unshare'],
  treatConfigHintsAsErrors: true,
});
export default config;
