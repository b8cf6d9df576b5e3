import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, test } from 'vitest';
import { checkFormation, checkMigration, checkTarget } from '../../../../client/shorthands.js';
import { loadSpecs, SpecError } from '../../../../adapters/spec/index.js';

const directory = mkdtempSync(join(tmpdir(), 'rollgate-spec-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const example = (name: string, of = 'postgres'): string =>
  fileURLToPath(new URL(`../../../../docs/examples/${of}/${name}`, import.meta.url));

describe('R-SPEC-2: loading spec files', () => {
  test('loads the rolling upgrade example', async () => {
    const specs = await loadSpecs([example('cluster.yaml'), example('upgrade.yaml')]);
    const { cluster, upgrade } = checkTarget(specs);
    expect(cluster.nodes.map((n) => n.id)).toEqual(['pg-1', 'pg-2', 'pg-3']);
    expect(Object.keys(cluster.artifacts)).toEqual(['17.5', '17.10']);
    expect(upgrade).toMatchObject({ to: '17.10', soak: 60_000, approvals: { before: ['switchover'] } });
  });

  test('rejects an oversized file', async () => {
    const file = join(directory, 'dump.yaml');
    writeFileSync(file, 'x'.repeat(3 * 1024 ** 2));
    await expect(loadSpecs([file])).rejects.toMatchObject({
      problems: [{ code: 'SPEC_UNREADABLE', message: expect.stringContaining('3.0 MiB') as string }],
    });
  });

  test('loads the major upgrade example with both clusters', async () => {
    const files = ['cluster.yaml', 'destination.yaml', 'migration.yaml'].map((f) => example(f));
    const { cluster, destination, migration } = checkMigration(await loadSpecs(files));
    expect([cluster.name, destination.name]).toEqual([migration.source, migration.destination]);
    expect(migration).toMatchObject({
      cutover: { approval: true, maxWritePause: 1000, window: { from: '02:00', to: '04:30' } },
      observe: { for: 3_600_000, synchronousReverse: true, acceptance: true },
    });
  });

  test('reports a missing target cluster at spec.destination', async () => {
    const files = ['cluster.yaml', 'migration.yaml'].map((f) => example(f));
    const error: unknown = await loadSpecs(files).catch((e: unknown) => e);
    expect(error).toMatchObject({
      problems: [
        { path: 'spec.destination', message: expect.stringContaining('Cluster "orders-18"') as string },
      ],
    });
  });

  test('loads the etcd examples, whose upgrade and formation are consistent', async () => {
    const files = ['cluster.yaml', 'upgrade.yaml', 'formation.yaml'].map((f) => example(f, 'etcd'));
    const specs = await loadSpecs(files);
    const { cluster, upgrade } = checkTarget(specs);
    const { formation } = checkFormation(specs);
    expect(Object.keys(cluster.artifacts)).toEqual([formation.version, upgrade.to, '3.7.3']);
    expect(upgrade).toMatchObject({ to: '3.6.16', switch: { approval: true, burnIn: 600_000 } });
    expect([formation.seed, ...formation.expand]).toEqual(cluster.nodes.map((n) => n.id));
    expect(formation).toMatchObject({ learnerLag: 100, approvals: { before: ['init/etcd-1'] } });
  });

  test('loads the adapter example, which has parameters for every node', async () => {
    const { clusters } = await loadSpecs([example('cluster.yaml', 'nats')]);
    const cluster = clusters.get('messages');
    expect(cluster?.nodes.map((n) => n.id)).toEqual(['n1', 'n2', 'n3']);
    const monitor = { n1: '10.0.0.1:8222', n2: '10.0.0.2:8222', n3: '10.0.0.3:8222' };
    expect(cluster?.settings).toMatchObject({ parameters: { monitor } });
  });

  test('reports a missing file together with errors in other files', async () => {
    const bad = join(directory, 'bad.yaml');
    writeFileSync(bad, 'kind: Cluster\n');
    const empty = join(directory, 'empty');
    mkdirSync(empty);
    const error: unknown = await loadSpecs([join(directory, 'absent.yaml'), empty, bad]).catch(
      (e: unknown) => e,
    );
    expect(error).toBeInstanceOf(SpecError);
    expect(error).toMatchObject({
      exitCode: 2,
      problems: [
        { code: 'SPEC_UNREADABLE', line: 0, message: expect.stringContaining('no such file') as string },
        {
          code: 'SPEC_UNREADABLE',
          message: expect.stringContaining('.yaml, .yml or .json') as string,
        },
        { code: 'SPEC_INVALID', file: bad, path: 'apiVersion' },
      ],
    });
  });

  test('reports SPEC_UNREADABLE if a missing file is the only problem', async () => {
    await expect(loadSpecs([join(directory, 'absent.yaml')])).rejects.toMatchObject({
      code: 'SPEC_UNREADABLE',
    });
  });

  test('reports a usage error if no file is given', async () => {
    await expect(loadSpecs([])).rejects.toMatchObject({ code: 'USAGE', exitCode: 2 });
  });
});

describe('R-SPEC-2: selecting an upgrade', () => {
  test('selects the only or the named upgrade, or lists the choices', async () => {
    const specs = await loadSpecs([example('cluster.yaml'), example('upgrade.yaml')]);
    const only = checkTarget(specs).upgrade;
    expect(checkTarget(specs, only.name).upgrade).toBe(only);
    expect(() => checkTarget(specs, 'orders-17.1')).toThrow(/available: orders-17\.10/);
    const two = { ...specs, upgrades: new Map([...specs.upgrades, ['second', { ...only, name: 'second' }]]) };
    expect(() => checkTarget(two)).toThrow(/2 RollingUpgrade.* orders-17\.10, second/);
    expect(checkTarget(two, 'second').upgrade.name).toBe('second');
    expect(() => checkTarget({ ...specs, upgrades: new Map() })).toThrow(
      expect.objectContaining({
        message: expect.stringContaining('no RollingUpgrade') as string,
        remedy: expect.stringContaining('rollgate upgrade FILE --to VERSION') as string,
      }) as Error,
    );
    expect(() => checkTarget({ ...specs, clusters: new Map() })).toThrow(/Cluster "orders".*RollingUpgrade/);
  });
});
