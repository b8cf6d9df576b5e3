import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { inCheckout } from '../checkout.js';

/** `npm test`, `npm run test:ci` and `npm run test:full`. */
export type Tier = 'default' | 'ci' | 'full';

/** A set of test files with the same requirements. */
export interface Part {
  readonly name: string;
  readonly tier: Tier;
  /** Matches paths below `test/`. A file belongs to the first part that matches it. */
  readonly files: RegExp;
  /** The script, with its arguments, that starts the hosts which the part needs and runs the tests serially. */
  readonly environment?: readonly [script: string, ...args: string[]];
  /** The part repeats files of another part in this Vitest project. */
  readonly repeatIn?: string;
}

const machines = ['lab/machines/with-machines.sh', '3'] as const;
const kubernetes = ['lab/kubernetes/lab.sh', 'run'] as const;

/** These files need no database, but spend their time in other processes: Temporal, the compiler, Git or host scripts. */
const processTests = [
  'saga/(?!workflows/(?!uncached))',
  'releases/',
  'unit/(probe/process|routers/pgbouncer|hosts/installed|lab/|docs/pages|client/startup)',
  'unit/systems/postgres/(storage|in-place-conversion|in-place/host|standby-start)[.]',
  'unit/systems/program/asynchronous',
];

export const parts: readonly Part[] = [
  { name: 'processes', tier: 'ci', files: new RegExp(`^(?!.*[.]long[.])(${processTests.join('|')})`) },
  { name: 'default', tier: 'default', files: /^(unit|saga|smoke)\/(?!.*\.long\.)/ },
  // A backup worker must act before Temporal retries the switchover, which it may not do while other tests run.
  { name: 'takeover', tier: 'ci', files: /^runs\/killed\./ },
  { name: 'servers', tier: 'ci', files: /^(adapters|runs|random)\/(?!.*\.long\.)/ },
  { name: 'machines-main', tier: 'ci', files: /^machines\/[\w-]+\.test/, environment: machines },
  { name: 'kubernetes-main', tier: 'ci', files: /^kubernetes\/(?!.*\.long\.)/, environment: kubernetes },
  { name: 'kubernetes', tier: 'full', files: /^kubernetes\//, environment: [...kubernetes, '--machines'] },
  { name: 'adapters', tier: 'full', files: /^(unit|adapters)\// },
  { name: 'runs', tier: 'full', files: /^runs\// },
  { name: 'workflows', tier: 'full', files: /^(saga\/|random\/train|full\/(train|workflows)\/)/ },
  { name: 'temporal', tier: 'full', files: /^saga\/workflows\//, repeatIn: 'full-saga' },
  { name: 'random', tier: 'full', files: /^random\// },
  { name: 'major', tier: 'full', files: /^full\/postgres\/(major|migration)/ },
  { name: 'postgres', tier: 'full', files: /^full\/postgres\// },
  { name: 'etcd', tier: 'full', files: /^full\/etcd\// },
  { name: 'program', tier: 'full', files: /^full\/program\// },
  {
    name: 'machines-major',
    tier: 'full',
    files: /^machines\/.*(major|migration|source-lost)/,
    environment: machines,
  },
  { name: 'machines-patroni', tier: 'full', files: /^machines\/.*patroni/, environment: machines },
  { name: 'machines-other', tier: 'full', files: /^machines\//, environment: machines },
];

/** These tests execute the shell scripts for database hosts, which need `/proc` and GNU tools. */
export const hostScriptTests: readonly string[] = [
  'lab/stub-host',
  'shell/watchdog',
  'shell/flush',
  'shell/scripts',
  'shell/shell',
  'hosts/installed',
  'hosts/local/lock',
  'hosts/local/obstacles',
  'hosts/local/fencing-token',
  'routers',
  'systems/etcd/first-start',
  'systems/etcd/from-package',
  'systems/postgres',
  'systems/program/seed-workspace',
  'systems/valkey',
  'systems/vault',
].map((path) => `test/unit/${path}`);

export const needsLinux = (file: string): boolean =>
  [...hostScriptTests, 'test/unit/systems/program/run-program', 'test/unit/client/completion'].some(
    (prefix) => file.startsWith(prefix),
  );

/** @throws Error if the file, given by its path below `test/`, would never run */
export function partOf(file: string): Part {
  const part = parts.find(({ files, repeatIn }) => repeatIn === undefined && files.test(file));
  if (!part)
    throw new Error(`test/${file} belongs to no part. Move it, or add a part to lab/tests/parts.ts.`);
  return part;
}

export const filesOf = (part: Part, root = inCheckout()): string[] =>
  readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.ts'))
    .filter((file) => (part.repeatIn === undefined ? partOf(file) === part : part.files.test(file)))
    .map((file) => `test/${file}`)
    .sort();
