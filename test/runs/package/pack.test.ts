import { once } from 'node:events';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ClusterSpec, RollgateError, type Router } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import type { loadScript as LoadScript } from '../../../adapters/shell/load-script.js';
import { createAdapters } from '../../../adapters/registry/adapters.js';
import { loadPlugins } from '../../../adapters/registry/plugins.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { routerContract } from '../../support/hosts/router-contract.js';
import { installPackageFile, run as runIn, start, succeed, userEnv } from './installed.js';
import { scriptDirectories } from '../../../lab/source-directories.js';

const root = inCheckout();

/** A user's project, which starts with only the files that npm installs. */
const project = realpathSync(mkdtempSync(join(tmpdir(), 'rollgate-package-')));
const inProject = (...path: string[]) => join(project, ...path);
const installed = inProject('node_modules', 'rollgate');

const run = (file: string, argv: readonly string[], env = process.env, cwd = project) =>
  runIn(file, argv, env, cwd);
const rollgate = (...argv: string[]) => start(project, argv).ended;

beforeAll(() => installPackageFile(project));
afterAll(() => rmSync(project, { recursive: true, force: true }));

/** Paths below the installed package, in POSIX form. */
const files = (): string[] =>
  readdirSync(installed, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(installed.length + 1))
    .map((path) => path.split(sep).join('/'));
const textOf = (path: string): string => readFileSync(join(installed, path), 'utf8');

describe('the published package', () => {
  let links: string[] | undefined;
  const linkedFromManual = (): string[] =>
    (links ??= files()
      .filter((path) => /^docs\/.+\.md$/.test(path))
      .flatMap((page) =>
        [...textOf(page).matchAll(/\]\((?!https?:)([^)\s#]+)/g)].map(([, link = '']) =>
          join(page, '..', link),
        ),
      ));

  it('contains every file that the manual links to', () => {
    expect(linkedFromManual().filter((path) => !existsSync(join(installed, path)))).toEqual([]);
  });

  it('contains all runtime files, and no tests or development tools', () => {
    const wanted = [
      'package.json',
      'README.md',
      'LICENSE',
      'CHANGELOG.md',
      'dist/client/cli/main.js',
      'dist/workflow-bundle.js',
      'dist/activities/probe/main.js',
      'dist/workflow-bundle-encoded.cjs',
      'dist/adapters/temporal/encoded-failures.cjs',
      ...['client', 'core', 'worker'].map((entry) => `dist/${entry}/index.d.ts`),
      ...['cluster', 'upgrade', 'destination', 'migration', 'pipeline'].map(
        (name) => `docs/examples/postgres/${name}.yaml`,
      ),
      ...['cluster', 'single-node', 'upgrade', 'formation', 'pipeline'].map(
        (name) => `docs/examples/etcd/${name}.yaml`,
      ),
      ...['adapter.py', 'cluster.yaml'].map((name) => `docs/examples/nats/${name}`),
    ];
    expect(wanted.filter((path) => !files().includes(path))).toEqual([]);
    const folders = new Set(
      files()
        .filter((path) => !path.endsWith('/README.md') && !linkedFromManual().includes(path))
        .map((path) => path.split('/').slice(0, -1).slice(0, 2).join('/')),
    );
    expect(
      [...folders].filter(
        (f) =>
          !/^(?:|docs(?:\/.+)?|client\/adapter-templates|charts\/rollgate-worker|examples\/(?:postgres|etcd)|dist(?:\/.+)?)$/.test(
            f,
          ),
      ),
    ).toEqual([]);
    expect(files().filter((path) => /^dist\/dev\/|\.map$|\.test\.|\.tgz$/.test(path))).toEqual([]);
  });

  it('contains no stale output from earlier builds', () => {
    const built = files().filter((path) => /^dist\/.+\.js$/.test(path) && path !== 'dist/workflow-bundle.js');
    const sourceOf = (path: string) => join(root, path.replace(/^dist\//, '').replace(/js$/, 'ts'));
    expect(built.length).toBeGreaterThan(100);
    expect(built.filter((path) => !existsSync(sourceOf(path)))).toEqual([]);
  });

  it('is not built by npm ci, and explains the workaround if npm lacks the build tools', async () => {
    const prepare = (npm_package_resolved?: string) =>
      run(process.execPath, [join(root, 'lab', 'build', 'prepare.mjs')], {
        ...process.env,
        npm_package_resolved,
      }).ended;
    expect(await prepare()).toEqual({ code: 0, stdout: '', stderr: '' });
    const refused = await prepare('git+file:///rollgate');
    expect(refused).toMatchObject({ code: 1, stdout: '' });
    expect(refused.stderr).toMatch(/npm pack --allow-git=all <git address>\n +npm install -g \.\/rollgate/);
  });

  it('imports only declared dependencies', () => {
    const { dependencies } = JSON.parse(textOf('package.json')) as { dependencies: Record<string, string> };
    const code = files().filter(
      (path) => /^dist\/.+\.(?:js|d\.ts)$/.test(path) && path !== 'dist/workflow-bundle.js',
    );
    const imported = code.flatMap((path) =>
      [...textOf(path).matchAll(/(?:from|import)\s*\(?\s*'([@a-z][^'\s]*)'/g)].map(([, name = '']) => name),
    );
    const packages = imported
      // Examples in TSDoc comments import the package itself.
      .filter((name) => !/^(node:|rollgate(\/|$))/.test(name))
      .map((name) => /^(?:@[^/]+\/)?[^/]+/.exec(name)?.[0] ?? name);
    expect(new Set(packages).size).toBeGreaterThan(10);
    expect([...new Set(packages)].filter((name) => dependencies[name] === undefined)).toEqual([]);
  });

  it("does not contain the build directory's path, even in its source map", () => {
    const here = new RegExp(`(?<![\\w.-])${RegExp.escape(root)}`);
    const map =
      /sourceMappingURL=data:[^,]*;base64,(\S+)\s*$/.exec(textOf('dist/workflow-bundle.js'))?.[1] ?? '';
    const decoded = Buffer.from(map, 'base64').toString('utf8');
    expect((JSON.parse(decoded) as { sources: string[] }).sources).toContain(
      'workflows/kinds/rolling-upgrade/rolling-upgrade.ts',
    );
    expect(decoded).not.toMatch(here);
    expect(files().filter((path) => here.test(textOf(path)))).toEqual([]);
  });
});

describe('the installed CLI', () => {
  it('help --all lists every command, and --version prints the version', async () => {
    const { code, stdout, stderr } = await rollgate('help', '--all');
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    const controls = ['pause', 'resume', 'approve', 'reject', 'retry', 'skip', 'rollback', 'abort'];
    const others = [
      'plan',
      'start',
      'watch',
      'status',
      'list',
      'report',
      'schema',
      'doctor',
      'worker',
      'digest',
      'adapter',
    ];
    for (const command of [...others, ...controls]) expect(stdout).toContain(`\n  ${command} `);
    const { version } = JSON.parse(textOf('package.json')) as { version: string };
    expect(await rollgate('--version')).toEqual({ code: 0, stdout: `${version}\n`, stderr: '' });
  });

  it('R-SPEC-2: schema prints JSON, and an unknown key exits with code 2', async () => {
    const { code, stdout } = await rollgate('schema');
    expect(code).toBe(0);
    expect(JSON.stringify(JSON.parse(stdout))).toMatch(/"RollingUpgrade".*"onFailure"/);
    const examples = join(installed, 'docs', 'examples', 'postgres');
    const wrong = readFileSync(join(examples, 'upgrade.yaml'), 'utf8').replace('onFailure:', 'onFialure:');
    writeFileSync(inProject('wrong.yaml'), wrong);
    const refused = await rollgate('plan', '-f', join(examples, 'cluster.yaml'), '-f', 'wrong.yaml');
    expect(refused).toMatchObject({ code: 2, stdout: '' });
    expect(refused.stderr).toMatch(/wrong\.yaml:\d+.*onFialure[^]*Fix: .*onFailure/);
  });
});

/**
 * Compiles a module of the project in place and returns the compiler's diagnostics.
 * @param skipsDeclarations Saves most of the time, if another test checks the same entry points.
 */
async function compile(file: string, { skipsDeclarations = false } = {}): Promise<string[]> {
  const tsc = inCheckout('node_modules/.bin/tsc');
  const options = ['--strict', '--target', 'es2022', '--module', 'nodenext', '--types', 'node'];
  const argv = [tsc, ...options, '--skipLibCheck', String(skipsDeclarations), '--pretty', 'false', file];
  const { stdout, stderr } = await run(process.execPath, argv).ended;
  expect(stderr).toBe('');
  // The Temporal SDK's declarations need types that a consumer lacks, so their errors are ignored.
  const ignored = /^(?:node_modules\/@temporalio\/| )/;
  return stdout.split('\n').filter((line) => line !== '' && !ignored.test(line));
}

describe('the installed library', () => {
  it('loads from all three entry points and parses the bundled examples', async () => {
    writeFileSync(
      inProject('entries.js'),
      `import { createRollgateClient, loadSpecs, checkTarget } from 'rollgate';
       import { errorCatalogue, RollgateError, workflowIdOf } from 'rollgate/core';
       import { runWorker, workflowBundle } from 'rollgate/worker';
       const [cluster, upgrade] = ['cluster', 'upgrade'].map((f) => 'node_modules/rollgate/docs/examples/postgres/' + f + '.yaml');
       const target = checkTarget(await loadSpecs([cluster, upgrade]));
       const functions = { createRollgateClient, loadSpecs, checkTarget, RollgateError, workflowIdOf, runWorker };
       const types = Object.values(functions).map((f) => typeof f);
       const codes = Object.keys(errorCatalogue).length;
       console.log(JSON.stringify({ types, codes, workflowBundle, to: target.upgrade.to, id: workflowIdOf(target.cluster.name) }));`,
    );
    const { code, stdout, stderr } = await run(process.execPath, ['entries.js'], userEnv(project)).ended;
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    const seen = JSON.parse(stdout) as { types: string[]; codes: number; workflowBundle: string };
    expect(new Set(seen.types)).toEqual(new Set(['function']));
    expect(seen.codes).toBeGreaterThan(5);
    expect(seen).toMatchObject({ to: '17.10', id: 'rollgate/orders' });
    expect(seen.workflowBundle).toBe(join(installed, 'dist', 'workflow-bundle.js'));
  });

  it("provides typed helpers that add no package to a user's workflow bundle", async () => {
    const misuse = `
      export async function misuse() {
        // @ts-expect-error the version is text
        await executeChild(workflows.rollingUpgrade, { args: [{ cluster: 'orders', to: 17 }] });
        const waves = [{ clusters: 'others', maxConcurrent: 2 }] as const;
        const train = await executeChild(workflows.releaseTrain, { args: [{ to: '17.10', waves }] });
        // @ts-expect-error only a run has this field
        return train.cluster;
      }`;
    writeFileSync(inProject('release.ts'), textOf('docs/examples/temporal/release.ts') + misuse);
    expect(await compile('release.ts')).toEqual([]);
    writeFileSync(
      inProject('bundle.js'),
      `import { writeFileSync } from 'node:fs';
       import { bundleWorkflowCode } from '@temporalio/worker';
       const { code } = await bundleWorkflowCode({ workflowsPath: process.argv[2] });
       writeFileSync('bundled.txt', code);`,
    );
    await succeed(process.execPath, ['bundle.js', inProject('release.ts')], project);
    const bundled = new Set(
      readFileSync(inProject('bundled.txt'), 'utf8').match(/(?<=node_modules\/rollgate\/)dist\/[\w/-]+\.js/g),
    );
    expect(bundled).toContain('dist/client/workflow.js');
    expect([...bundled].filter((path) => /^import .*'[^.][^']*';$/m.test(textOf(path)))).toEqual([]);
  });

  it('has types that accept the documented examples and reject misuse', async () => {
    const examples = [...textOf('docs/library.md').matchAll(/```ts\n([^]*?)```/g)].map(
      ([, code = '']) => code,
    );
    const shown = examples.join('');
    const more = `
      import { errorCatalogue, type DataSystem } from 'rollgate/core';
      import { runWorker, type WorkerOptions } from 'rollgate/worker';
      export const lost: number | undefined = state.writes?.lost;
      export const serve = (options: WorkerOptions): Promise<void> => runWorker(options);
      export const explain = (system: DataSystem, code: keyof typeof errorCatalogue) => [system, errorCatalogue[code]];
      // @ts-expect-error there is no such method
      await client.upgrade();
      // @ts-expect-error it is text
      export const hash: number = plan.hash;`;
    writeFileSync(inProject('consumer.mts'), `${shown}${more}`);
    expect(await compile('consumer.mts')).toEqual([]);
  });
});

describe('the host scripts', () => {
  const module = (path: string) =>
    import(pathToFileURL(join(installed, 'dist', path)).href) as Promise<unknown>;

  it('are published unchanged next to their modules and have valid shell syntax', async () => {
    const { loadScript } = (await module('adapters/shell/load-script.js')) as {
      loadScript: typeof LoadScript;
    };
    const programs = files().filter((path) => path.endsWith('.sh') && path.startsWith('dist/'));
    const sources = scriptDirectories.flatMap((directory) =>
      readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' }).map(
        (path) => `dist/${directory}/${path}`,
      ),
    );
    expect(programs.sort()).toEqual(sources.filter((path) => path.endsWith('.sh')).sort());
    for (const path of programs) {
      expect(textOf(path), path).toBe(readFileSync(join(root, path.slice('dist/'.length)), 'utf8'));
      const text = loadScript(pathToFileURL(join(installed, path)).href, '');
      expect(text).not.toMatch(/^\s*\. \.|^\s*#/m);
      const { code, stderr } = await run('/bin/sh', ['-n', '-c', text]).ended;
      expect({ path, code, stderr }).toEqual({ path, code: 0, stderr: '' });
    }
  });
});

describe('the example plugin from the docs', () => {
  const states = new Map([
    ['n-1', 'ready'],
    ['n-2', 'ready'],
  ]);
  const balancer = createServer((request, response) => {
    const node = /^\/servers\/([^/]+)\/state$/.exec(request.url ?? '')?.[1] ?? '';
    void text(request).then((state) => {
      if (request.method === 'PUT') states.set(node, state);
      response.writeHead(states.has(node) ? 200 : 404).end(states.get(node));
    });
  });
  let file = '';
  let cluster: ClusterSpec;
  let create: () => Router;
  beforeAll(async () => {
    const page = textOf('docs/plugins.md');
    const [, shown = ''] = /## An example[^]*?```ts\n([^]*?)```/.exec(page) ?? [];
    writeFileSync(inProject('balancer.mts'), shown);
    expect(await compile('balancer.mts', { skipsDeclarations: true })).toEqual([]);
    file = inProject('balancer.mjs');
    await once(balancer.listen(0, '127.0.0.1'), 'listening');
    const { port } = balancer.address() as AddressInfo;
    const node = (id: string, at: number) => ({
      id,
      address: `localhost:${at}`,
      host: { kind: 'local', directory: `/${id}` },
    });
    cluster = ClusterSpec.parse({
      name: 'c',
      system: 'postgres',
      settings: { user: 'u' },
      nodes: [node('n-1', 1), node('n-2', 2)],
      routing: { kind: 'balancer', api: `http://127.0.0.1:${port}` },
    });
    const plugins = await loadPlugins([file]);
    create = () => createAdapters({ secrets: createSecretResolver({}), plugins }).router(cluster);
  });
  afterAll(() => balancer.close());

  routerContract('the example router', () => Promise.resolve({ cluster, create }));

  it('throws errors that rollgate recognizes, although they come from another installation', async () => {
    const [node] = cluster.nodes;
    if (!node) throw new Error('no node');
    const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
    const error: unknown = await create()
      .state(cluster, { ...node, id: 'n-9' }, ctx)
      .catch((e: unknown) => e);
    expect(error).toBeInstanceOf(RollgateError);
    expect(error).toMatchObject({
      code: 'SYSTEM_UNREACHABLE',
      message: /404.*n-9/,
    });
  });

  it('loads in the installed CLI', async () => {
    const { code, stdout } = await rollgate('schema', 'Cluster', '--plugin', file);
    expect(code).toBe(0);
    expect(stdout).toContain('load balancer admin API');
    const { name, ...spec } = cluster;
    const document = { apiVersion: 'rollgate/v1', kind: 'Cluster', metadata: { name }, spec };
    writeFileSync(inProject('balanced.json'), JSON.stringify(document));
    const refused = await rollgate('plan', '-f', 'balanced.json');
    expect(refused).toMatchObject({ code: 2, stdout: '' });
    expect(refused.stderr).toMatch(/found "balancer".* "none"[^]*--plugin <file>/);
    const read = await rollgate('plan', '-f', 'balanced.json', '--plugin', file);
    expect(read.stderr).toContain('error USAGE: ');
  });
});
