import tseslint from 'typescript-eslint';
import importX from 'eslint-plugin-import-x';

/** The paths that each top-level directory may import. ARCHITECTURE.md explains the layers. */
const layers = {
  core: [],
  workflows: ['core'],
  adapters: ['core'],
  activities: ['core', 'adapters'],
  worker: ['core', 'adapters', 'activities'],
  // The client validates and prints settings, but loads no system, host or router. It loads the worker on demand.
  client: [
    'core',
    'adapters/util',
    'adapters/temporal',
    'adapters/spec',
    'adapters/registry/settings.ts',
    'adapters/registry/plugins.ts',
    'adapters/registry/plugin-api.ts',
    'adapters/registry/released-host.ts',
    'adapters/registry/codec.ts',
    'adapters/systems/postgres/settings.ts',
    'adapters/systems/postgres/backup/settings.ts',
    'adapters/systems/postgres/workload/compare-urls.ts',
    'adapters/systems/program/protocol.ts',
    'adapters/hosts/artifact-digest.ts',
    'adapters/hosts/installed/access.ts',
    'adapters/hosts/installed/major/commands.ts',
    'adapters/hosts/installed/tasks/commands.ts',
    'adapters/routers/haproxy/config.ts',
    'adapters/discovery/setup/index.ts',
    'activities/report',
    'worker/index.ts',
    'worker/recovery.ts',
    'worker/status.ts',
    'worker/embedded',
  ],
};

/** The sibling directories that each part of `adapters` may import, in addition to `util`. */
const adapterLayers = {
  util: [],
  shell: [],
  systems: ['shell'],
  hosts: ['shell'],
  // The PgBouncer scripts need the names of the objects that rollgate creates in PostgreSQL.
  routers: ['shell', 'systems/postgres/server/objects.ts'],
  registry: ['shell', 'systems', 'hosts', 'routers'],
  temporal: [],
  spec: [
    'registry/settings.ts',
    'registry/plugins.ts',
    'systems/program/protocol.ts',
    'temporal/train-payload.ts',
  ],
  // Discovery reaches the systems through the registry, except for the target of a major upgrade, which is specific to PostgreSQL.
  discovery: [
    'shell',
    'systems/discovery.ts',
    'systems/locate-server.ts',
    'systems/setup-context.ts',
    'systems/postgres/discover/major.ts',
    'systems/postgres/target/index.ts',
    'hosts',
    'routers',
    'registry',
  ],
};

/** The adapters that these directories may import, in addition to `util`. Other activities use only `core/ports`. */
const adapterUsers = {
  'activities/*.ts': [],
  'activities/!(launch|inventory|train|probe)/**': [],
  'activities/launch': ['registry/plugins.ts', 'temporal', 'spec'],
  'activities/inventory': ['registry', 'temporal', 'spec'],
  'activities/train': ['temporal'],
  'activities/probe': ['hosts/local', 'registry'],
  'worker/*.ts': ['registry', 'temporal', 'discovery'],
  'worker/conformance': ['systems', 'routers', 'registry'],
  'worker/embedded': ['hosts/local', 'registry', 'temporal'],
};

/** The sibling directories that each part of `adapters/systems/postgres` may import, in addition to `settings.ts`. */
const postgresLayers = {
  server: [],
  upgrade: ['server'],
  workload: ['server'],
  cdc: ['server', 'major', 'clone/members.ts'],
  major: ['server', 'cdc', 'clone', 'scratch/blue-green.ts'],
  clone: ['server', 'upgrade'],
  standby: [
    'server',
    'upgrade',
    'clone',
    'growth',
    'major',
    'cdc',
    'scratch/blue-green.ts',
    'backup/settings.ts',
    'backup/target.ts',
    'compatibility',
  ],
};

/** Converts a table of allowed imports below `root` into zones for `import-x/no-restricted-paths`. */
const importZones = (root, table, alwaysAllowed) =>
  Object.entries(table).map(([directory, allowed]) => ({
    target: `${root}/${directory}`,
    from: root,
    except: [...new Set([alwaysAllowed, directory, ...allowed])].map((path) => `./${path}`),
    message: `${directory}/ may import only: ${[alwaysAllowed, ...allowed].join(', ')} (see ARCHITECTURE.md)`,
  }));

const literalSpread = {
  selector: 'ObjectExpression > SpreadElement > ObjectExpression, SpreadElement > ArrayExpression',
  message: 'List the elements directly instead of spreading a literal.',
};

const acceptList = '/^accept(ed)?$/';
const acceptLookup = {
  selector: `MemberExpression[property.name=/^(includes|indexOf|some|every|find)$/]:matches([object.name=${acceptList}], [object.property.name=${acceptList}])`,
  message: 'Report the risk in `acceptAs`, or call `isAcknowledged` from core/risks.ts.',
};

const exportAll = {
  selector: 'ExportAllDeclaration[source.value=/^\\.\\./]',
  message: 'List the public exports explicitly.',
};

export default tseslint.config(
  { ignores: ['dist', 'node_modules', 'artifacts', '.cache', 'test/histories', 'test/releases/*/**'] },
  ...tseslint.configs.strictTypeChecked.map((c) => ({
    ...c,
    files: ['**/*.ts'],
  })),
  ...tseslint.configs.strict.map((c) => ({ ...c, files: ['**/*.{js,mjs,mts,cts}'] })),
  {
    files: ['**/*.ts'],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    plugins: { 'import-x': importX },
    settings: {
      'import-x/resolver': { typescript: { project: './tsconfig.json' }, node: true },
    },
    rules: {
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/switch-exhaustiveness-check': 'error',
      // Adapters are plain objects whose methods do not use `this`.
      '@typescript-eslint/unbound-method': 'off',
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      // Zod's `z.NEVER`, and the branches that handle values from newer workers, use `never` deliberately.
      '@typescript-eslint/no-unsafe-never': 'off',
      // Exported functions state the types of their parameters, even of those with a default value.
      '@typescript-eslint/no-unnecessary-type-annotations': 'off',
      'import-x/no-restricted-paths': [
        'error',
        {
          basePath: import.meta.dirname,
          zones: [
            ...importZones('.', layers, 'node_modules'),
            ...importZones('./adapters', adapterLayers, 'util'),
            // The client loads the reports, and the probe is a process of its own.
            ...importZones('./activities', { report: [], probe: [] }, 'report'),
            ...Object.entries(adapterUsers).map(([target, allowed]) => ({
              target: `./${target}`,
              from: './adapters',
              except: ['util', ...allowed].map((path) => `./${path}`),
            })),
            ...importZones('./adapters/systems/postgres', postgresLayers, 'settings.ts'),
          ],
        },
      ],
    },
  },
  { rules: { complexity: ['error', 25] } },
  { ignores: ['test/releases/**'], rules: { 'no-restricted-syntax': ['error', literalSpread] } },
  {
    files: ['{core,adapters,activities,client}/**/*.ts'],
    // The policy guard restricts which risks may be acknowledged.
    ignores: ['core/risks.ts', 'activities/inventory/policy/guard.ts'],
    rules: { 'no-restricted-syntax': ['error', literalSpread, acceptLookup] },
  },
  {
    files: ['client/*.ts', 'worker/index.ts'],
    rules: { 'no-restricted-syntax': ['error', literalSpread, acceptLookup, exportAll] },
  },
  {
    files: ['**/*.cts'],
    rules: { '@typescript-eslint/no-require-imports': ['error', { allowAsImport: true }] },
  },
  {
    // Tests need no type annotations.
    files: ['test/**/*.ts'],
    rules: Object.fromEntries(
      ['argument', 'assignment', 'call', 'enum-assignment', 'member-access', 'return'].map((use) => [
        `@typescript-eslint/no-unsafe-${use}`,
        'off',
      ]),
    ),
  },
  {
    // Workers can have different time zone databases, so calendar calculations are not deterministic.
    files: ['workflows/**/*.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        literalSpread,
        acceptLookup,
        {
          selector: "ImportDeclaration[importKind='value'][source.value=/openings|luxon|train\\u002Fdecide/]",
          message: 'Call this from an activity, so that the history records the result.',
        },
      ],
    },
  },
  {
    // Workflow code is replayed: it must not read a clock, perform I/O or load Zod (as `core/index.ts` does).
    files: ['workflows/**/*.ts', 'core/**/*.ts'],
    ignores: [
      'core/**/spec.ts',
      'core/spec-*.ts',
      'core/api/requests.ts',
      'core/kinds/document{,s}.ts',
      'core/schemas.ts',
      'core/index.ts',
    ],
    rules: {
      '@typescript-eslint/no-restricted-imports': [
        'error',
        {
          patterns: [
            { regex: '^(node:|zod|pg|pino)', message: 'Workflow code must not import this module.' },
            {
              regex: '/(spec|spec-tasks|spec-values|schemas|kinds/documents|index)\\.js$',
              message: 'Workflow code may import only types from this module.',
              allowTypeImports: true,
            },
          ],
        },
      ],
      'no-restricted-globals': ['error', 'process', 'setInterval'],
    },
  },
  {
    // The Kubernetes client declares the JSON objects of the API as classes, which are used only as types.
    files: ['{adapters/hosts,lab}/kubernetes/*.ts'],
    rules: {
      '@typescript-eslint/no-unsafe-class-instance-assignment': 'off',
      '@typescript-eslint/no-misused-spread': 'off',
    },
  },
);
