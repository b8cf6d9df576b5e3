import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { sendRequest } from '../../../activities/hooks/http.js';
import { createMetric } from '../../../activities/hooks/prometheus.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { serveHttp } from '../../support/hooks/http-server.js';

const { signal } = new AbortController();
const send = (request: Parameters<typeof sendRequest>[0], env = {}) =>
  sendRequest(request, createSecretResolver(env), signal);
afterEach(() => vi.unstubAllEnvs());

it('uses the proxy from the environment, except for hosts in no_proxy', async () => {
  const [origin, proxy] = [await serveHttp(), await serveHttp()];
  const tunnels: unknown[] = [];
  proxy.server.on('connect', (request, socket) => {
    tunnels.push(request.url);
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });
  for (const name of ['http_proxy', 'https_proxy']) vi.stubEnv(name, proxy.url.replace('//', '//ann:pw@'));
  vi.stubEnv('no_proxy', '');
  await send({ url: `${origin.url}/proxied`, json: '1' });
  await expect(send({ url: origin.url.replace('http', 'https') })).rejects.toThrow('403');
  vi.stubEnv('no_proxy', '127.0.0.1');
  await send({ url: `${origin.url}/direct` });
  expect(proxy.requests).toMatchObject([
    { url: `${origin.url}/proxied`, body: 1, headers: { 'proxy-authorization': `Basic ${btoa('ann:pw')}` } },
  ]);
  expect(tunnels).toEqual([new URL(origin.url).host]);
  expect(origin.requests).toMatchObject([{ url: '/direct' }]);
});

it('times out even if garbage is collected during the request', async () => {
  setFlagsFromString('--expose-gc');
  const collecting = setTimeout(runInNewContext('gc') as () => void, 100);
  onTestFinished(() => clearTimeout(collecting));
  const { url } = await serveHttp(() => 'hang');
  await expect(send({ url, timeoutMs: 300 })).rejects.toThrow('timeout');
});

it.each([
  [302, true],
  [403, true],
  [410, true],
  [408, false],
  [429, false],
  [503, false],
])('classifies status %i (permanent: %s) and reads a date in Retry-After', async (status, isPermanent) => {
  const { url } = await serveHttp(() => [
    status,
    'why',
    { 'retry-after': new Date(Date.now() + 600_000).toUTCString() },
  ]);
  const response = await send({ url });
  expect(response).toMatchObject({ ok: false, isPermanent, summary: `HTTP status ${status}: why` });
  expect(response.retryAfterMs).toBeCloseTo(600_000, -5);
});

it('hides the secrets that an error page repeats', async () => {
  const server = await serveHttp(({ url, headers }) => [
    404,
    `${url} t0ken-1 ${String(headers.authorization)}`,
  ]);
  const request = { url: 'env:URL', basicAuth: { username: 'ann', password: 'env:PASSWORD' } };
  const { summary } = await send(request, { URL: `${server.url}/hooks/t0ken-1`, PASSWORD: 'hunter2' });
  expect(summary).toBe('HTTP status 404: [secret] [secret] Basic [secret]');
});

it('a train ignores PromQL hints, and does not query Prometheus before Retry-After expires', async () => {
  const data = { resultType: 'scalar', result: [Date.now() / 1000, '1'] };
  const body = JSON.stringify({
    status: 'success',
    data,
    warnings: ['PromQL info: metric might not be a counter'],
  });
  const { url, requests } = await serveHttp((_, n) =>
    n === 1 ? [200, body] : [429, '', { 'retry-after': '600' }],
  );
  const metric = createMetric(createSecretResolver());
  for (const verdict of ['fine', 'unknown', 'unknown'])
    expect(await metric({ name: 'm', prometheus: url, query: 'q', above: 2, for: 0 }, signal)).toMatchObject({
      verdict,
    });
  expect(requests).toHaveLength(2);
});
