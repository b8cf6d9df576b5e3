import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { codes } from '../../../client/codes/index.js';
import type { ClusterSpec, DataSystem } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import {
  systemSettings,
  hostSettings,
  routingSettings,
  type SystemName,
} from '../../../adapters/registry/settings.js';
import { createAdapters } from '../../../adapters/registry/adapters.js';
import { builtInSystems } from '../../../adapters/registry/systems.js';
import type { PluginSystemDependencies } from '../../../adapters/registry/plugin-api.js';
import { noPlugins } from '../../../adapters/registry/plugins.js';
import type { HostFacts } from '../../../core/ports/node/tasks.js';

const secrets = createSecretResolver({});

const foldersIn = (directory: string): string[] =>
  readdirSync(inCheckout(`adapters/${directory}`), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);

const exportsOf = async (path: string): Promise<object[]> => Object.values(await import(inCheckout(path)));

describe.each([
  { directory: 'systems', settings: systemSettings, main: 'system.ts', shared: [], withoutFolder: ['redis'] },
  {
    directory: 'hosts',
    settings: hostSettings,
    main: 'host.ts',
    shared: ['records', 'tasks'],
    withoutFolder: [],
  },
  { directory: 'routers', settings: routingSettings, main: 'router.ts', shared: [], withoutFolder: ['none'] },
])('adapters/$directory', ({ directory, settings, main, shared, withoutFolder }) => {
  const folders = foldersIn(directory).filter((name) => !shared.some((other) => other === name));

  it('has a folder for each registered name', () => {
    expect([...folders, ...withoutFolder].sort()).toEqual(Object.keys(settings).sort());
  });

  it.each(folders)('registers the settings and the implementation of %s', async (name) => {
    const folder = `adapters/${directory}/${name}`;
    expect(await exportsOf(`${folder}/settings.ts`)).toContain(Reflect.get(settings, name));
    expect(importsOf(`adapters/registry/${directory}.ts`)).toContain(`${folder}/${main}`);
  });
});

it.each(Object.entries({ ...hostSettings, ...routingSettings }))(
  'the schema of %s requires that kind',
  (kind, schema) => {
    expect(z.toJSONSchema(schema, { io: 'input' }).properties?.['kind']).toMatchObject({ const: kind });
  },
);

describe.each(foldersIn('systems') as SystemName[])('system %s', (name) => {
  it('has the name of its folder, and declares every safety rule', () => {
    const system = createAdapters({ secrets }).system(name);
    expect(system.name).toBe(name);
    expect(Object.keys(system.safety?.rules ?? {}).sort()).toEqual([
      'attempt',
      'candidate',
      'health',
      'proof',
      'restart',
    ]);
  });

  it('registers its own discovery', async () => {
    const { discovery } = builtInSystems[name];
    const path = `adapters/systems/${name}/discover`;
    expect(await exportsOf(existsSync(inCheckout(path)) ? `${path}/index.ts` : `${path}.ts`)).toContain(
      discovery,
    );
    expect(discovery.byAddress ?? discovery.describePods).toBeDefined();
  });

  it('registers its error codes', async () => {
    const catalogs = await exportsOf(`client/codes/systems/${name}.ts`);
    expect(catalogs).toHaveLength(1);
    for (const catalog of catalogs) expect(codes).toMatchObject(catalog);
  });

  it('has a manual page and tests on real servers', () => {
    const page = name === 'program' ? 'docs/your-own-service.md' : `docs/systems/${name}.md`;
    const required = [page, `test/adapters/systems/${name}`, `test/adapters/safety/${name}.test.ts`];
    expect(required.filter((path) => !existsSync(inCheckout(path)))).toEqual([]);
  });
});

/** Lists the files and packages that a file loads at run time. */
const importsOf = (file: string): string[] =>
  [
    ...readFileSync(inCheckout(file), 'utf8').matchAll(/^(?:import|export) (?!type )[^;=]*from '(.+)';/gm),
  ].map(([, path = '']) => (path.startsWith('.') ? join(dirname(file), path.replace(/\.js$/, '.ts')) : path));

it('loads the settings without an implementation or a driver', () => {
  const loaded = new Set(['adapters/registry/settings.ts']);
  for (const file of loaded)
    if (file.startsWith('adapters/')) for (const path of importsOf(file)) loaded.add(path);
  expect([...loaded].filter((path) => !/\.ts$|^node:/.test(path))).toEqual(['zod']);
  expect([...loaded].filter((path) => /^adapters.*\/(system|host|router|discover)\.ts$/.test(path))).toEqual(
    [],
  );
});

it("protects the DCS that a plugin's system reports", async () => {
  const members = [{ name: 'only', addresses: ['a'], isHealthy: true, isLeader: true }];
  const dcs = { members: () => Promise.resolve(members), transferLeadership: vi.fn() };
  const create = ({ system }: PluginSystemDependencies): DataSystem =>
    Object.freeze({ ...system('postgres'), dcs });
  const plugins = { ...noPlugins, systems: { toy: { settings: z.object({}), create } } };
  const { colocated } = createAdapters({ secrets, plugins }).system('toy');
  const host = { addresses: ['a'], processes: [], services: [] } as unknown as HostFacts;
  const ctx = { signal: new AbortController().signal, heartbeat: vi.fn(), runId: 'run' };
  expect(await colocated?.inspect({} as ClusterSpec, 'a', host, ctx)).toMatchObject({
    obstacles: [{ code: 'DCS_QUORUM' }],
  });
});
