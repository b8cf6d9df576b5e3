import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { MetricCheck } from '../../core/train/spec.js';
import { installCondaBinary } from '../../lab/conda-forge.js';
import { cacheDirectory } from '../../lab/find-binary.js';
import { freePort } from '../../lab/free-port.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { createMetric } from '../../activities/hooks/prometheus.js';
import { runCheck } from '../../activities/hooks/run-check.js';

const { signal } = new AbortController();
let [directory, prometheus] = ['', ''];
let server: ChildProcess | undefined;

const secrets = createSecretResolver({ PASSWORD: 'sample-password' });
const passwordHash = '$2b$04$1gO8frIb0AjterT09yc0t..5nGzNp.LXjONAUQJ0.yWNTrq9vDggy';
const basicAuth = { username: 'rollgate', password: 'env:PASSWORD' };

const checkMetric = (query: string, more: Partial<MetricCheck> = {}) =>
  createMetric(secrets)({ name: 'm', basicAuth, prometheus, query, above: 2, for: 0, ...more }, signal);

/** Prometheus scrapes this exporter. The `stale` sample is ten minutes old. */
const exporter = createServer((_request, response) =>
  response.end(`burn{of="shop"} 0.5\nburn{of="search"} 3.14159\nstale 0 ${Date.now() - 600_000}\n`),
);

beforeAll(async () => {
  const program = join(cacheDirectory(), 'prometheus-2.34.0');
  if (!existsSync(program))
    await installCondaBinary('prometheus=2.34.0', 'prometheus', program, console.error);
  directory = await mkdtemp(join(tmpdir(), 'rollgate-prometheus-'));
  const [own, scraped] = [await freePort(), await freePort()];
  await once(exporter.listen(scraped, '127.0.0.1'), 'listening');
  const job = {
    job_name: 'sample',
    scrape_interval: '2s',
    static_configs: [{ targets: [`127.0.0.1:${scraped}`] }],
  };
  await writeFile(join(directory, 'prometheus.yml'), JSON.stringify({ scrape_configs: [job] }));
  await writeFile(
    join(directory, 'web.yml'),
    JSON.stringify({ basic_auth_users: { rollgate: passwordHash } }),
  );
  prometheus = `http://127.0.0.1:${own}/`;
  server = spawn(program, [`--web.listen-address=127.0.0.1:${own}`, '--web.config.file=web.yml'], {
    cwd: directory,
    stdio: 'ignore',
  });
  await vi.waitUntil(async () => (await checkMetric('min(burn)')).verdict === 'fine', {
    timeout: 120_000,
    interval: 500,
  });
});
afterAll(async () => {
  if (server?.kill('SIGKILL')) await once(server, 'exit');
  exporter.closeAllConnections();
  exporter.close();
  await rm(directory, { recursive: true, force: true });
});

describe('R-TRAIN-3, failure 9: metric checks against a real Prometheus', () => {
  it.each<[string, Partial<MetricCheck>, string, string]>([
    ['min(burn)', {}, 'fine', '0.5'],
    ['max(burn)', {}, 'bad', '3.142, above the limit of 2'],
    ['scalar(burn{of="shop"})', { below: 1 }, 'bad', '0.5, below the limit of 1'],
    ['vector(1) / 0', {}, 'bad', 'Infinity, above the limit of 2'],
    ['vector(2)', {}, 'fine', '2'],
    ['burn', {}, 'unknown', '2 series'],
    ['min(burn) > 2', {}, 'unknown', 'no data'],
    ['mistyped', {}, 'unknown', 'no data'],
    ['stale', {}, 'unknown', 'no data'],
    ['stale offset 9m', {}, 'fine', '0'],
    ['vector(0) / 0', {}, 'unknown', 'NaN'],
    ['burn[5m]', {}, 'unknown', 'matrix'],
    ['max(', {}, 'unknown', 'parse error'],
  ])('%s with %j is %s', async (query, more, verdict, observed) => {
    expect(await checkMetric(query, more)).toEqual({
      verdict,
      observed: expect.stringContaining(observed) as string,
    });
  });

  it.each([
    ['min(burn)', 'rollgate', 'pass', '0.5'],
    ['max(burn)', 'rollgate', 'fail', 'above the limit'],
    ['min(burn)', 'mistyped', 'unknown', 'status 401'],
  ])("a run's check of %s as user %s has the verdict %s", async (query, username, verdict, observed) => {
    const metric = { url: prometheus, query, above: 2, basicAuth: { ...basicAuth, username } };
    const context = { check: 'm', when: 'before-run', cluster: 'c', runId: 'r', target: '1' } as const;
    expect(
      await runCheck({ name: 'm', prometheus: metric, interval: 60_000 }, context, secrets, signal),
    ).toEqual({ verdict, observed: expect.stringContaining(observed) as string });
  });

  it('reports unknown for a wrong path, an unreachable server or a missing token', async () => {
    expect(await checkMetric('1', { prometheus: `${prometheus}elsewhere` })).toMatchObject({
      verdict: 'unknown',
      observed: expect.stringContaining('status 404') as string,
    });
    expect(await checkMetric('1', { prometheus: `http://127.0.0.1:${await freePort()}` })).toMatchObject({
      verdict: 'unknown',
      observed: expect.stringContaining('ECONNREFUSED') as string,
    });
    expect(await checkMetric('1', { token: 'env:ROLLGATE_NO_SUCH_TOKEN' })).toMatchObject({
      verdict: 'unknown',
      observed: expect.stringContaining('ROLLGATE_NO_SUCH_TOKEN') as string,
    });
  });

  it.each([
    [
      'an hour old',
      { data: { resultType: 'scalar', result: [Date.now() / 1000 - 3600, '1'] } },
      'older than 5m',
    ],
    [
      'partial',
      { warnings: ['a store is down'], data: { resultType: 'vector', result: [] } },
      'a store is down',
    ],
  ])('reports unknown if a proxy returns a result that is %s', async (_, answer, observed) => {
    const port = await freePort();
    const proxy = createServer((_request, response) =>
      response.end(JSON.stringify({ status: 'success', ...answer })),
    );
    await once(proxy.listen(port, '127.0.0.1'), 'listening');
    try {
      expect(await checkMetric('1', { prometheus: `http://127.0.0.1:${port}` })).toEqual({
        verdict: 'unknown',
        observed: expect.stringContaining(observed) as string,
      });
    } finally {
      proxy.closeAllConnections();
      proxy.close();
    }
  });
});
