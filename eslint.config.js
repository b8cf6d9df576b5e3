import tseslint from 'typescript-eslint';
import importX from 'eslint-plugin-import-x';

/** What each room may import of ours; the map in ARCHITECTURE.md says why. */
const rooms = {
  core: [],
  workflows: ['core'],
  activities: ['core'],
  machines: ['core'],
  systems: ['core', 'machines'],
  // PgBouncer serves PostgreSQL alone, and asks for what is ours there.
  platforms: ['core', 'machines', 'systems/postgres/pgbouncer'],
  worker: ['core', 'activities', 'systems', 'platforms'],
  // Of systems and platforms only what a file or an adapter program may say, the digest that it declares and the rights that it needs. The worker as a whole is for
  // the command that runs one.
  client: [
    'core',
    'systems/settings.ts',
    'systems/program/protocol.ts',
    'platforms/settings.ts',
    'platforms/artifact-digest.ts',
    'platforms/installed/access.ts',
    'worker/connection.ts',
    'worker/version.ts',
    'worker/plugins.ts',
    'worker/codec.ts',
    'worker/report',
    'worker/run-end.ts',
    'worker/train/packs.ts',
    'worker/index.ts',
  ],
};

/** The same inside PostgreSQL: what an upgrade and a storage migration both need lies below both. */
const postgres = {
  server: [],
  upgrade: ['server'],
  migration: ['server'],
  pgbouncer: ['server'],
  standby: ['server', 'upgrade', 'growth', 'migration'],
};

const arrow = ([room, allowed]) => ({
  target: `./${room}`,
  from: '.',
  except: ['./node_modules', `./${room}`, ...allowed.map((a) => `./${a}`)],
  message: `${room}/ may import only: ${allowed.join(', ') || 'nothing of ours'} (see ARCHITECTURE.md)`,
});

const within =
  (house) =>
  ([room, allowed]) => ({
    target: `./${house}/${room}`,
    from: `./${house}`,
    except: [room, 'settings.ts', ...allowed].map((a) => `./${a}`),
    message: `${house}/${room}/ may import only: ${['settings.ts', ...allowed].join(', ')} of ${house}`,
  });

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
      // Without this setting, no-cycle ignores TypeScript files.
      'import-x/extensions': ['.ts'],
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
      // Adapters are plain objects made by factories; nothing here has a `this` to lose.
      '@typescript-eslint/unbound-method': 'off',
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      'import-x/no-cycle': ['error', { ignoreExternal: true }],
      'import-x/no-restricted-paths': [
        'error',
        {
          basePath: import.meta.dirname,
          zones: [
            ...Object.entries(rooms).map(arrow),
            ...Object.entries(postgres).map(within('systems/postgres')),
          ],
        },
      ],
    },
  },
  {
    files: ['**/*.cts'],
    rules: { '@typescript-eslint/no-require-imports': ['error', { allowAsImport: true }] },
  },
  {
    // Tests need no type annotations.
    files: ['test/**/*.ts'],
    rules: Object.fromEntries(
      ['argument', 'assignment', 'call', 'member-access', 'return'].map((use) => [
        `@typescript-eslint/no-unsafe-${use}`,
        'off',
      ]),
    ),
  },
  {
    // The rules of time zones are those of each worker, and two workers may differ.
    files: ['workflows/**/*.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector: "ImportDeclaration[importKind='value'][source.value=/openings|luxon|train\\u002Fdecide/]",
          message: 'asked in an activity, so that the answer stands in the history',
        },
      ],
    },
  },
  {
    // Workflow code is replayed: nothing in it may read a clock, do I/O or load zod, which the index does.
    files: ['workflows/**/*.ts', 'core/**/*.ts'],
    ignores: ['core/spec.ts', 'core/spec-kinds.ts', 'core/train/spec.ts', 'core/index.ts'],
    rules: {
      '@typescript-eslint/no-restricted-imports': [
        'error',
        {
          patterns: [
            { regex: '^(node:|zod|pg|pino)', message: 'not in replayed code' },
            {
              regex: '/(spec|spec-kinds|index)\\.js$',
              message: 'types alone in replayed code',
              allowTypeImports: true,
            },
          ],
        },
      ],
      'no-restricted-globals': ['error', 'process', 'setInterval'],
    },
  },
);
