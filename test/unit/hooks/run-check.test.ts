import { expect, it } from 'vitest';
import { type CheckSpec, hookFields } from '../../../core/hooks/spec.js';
import { runCheck } from '../../../activities/hooks/run-check.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { serveHttp } from '../../support/hooks/http-server.js';
import { serveTcp } from '../../support/tcp-server.js';

const context = {
  check: 'c',
  when: 'after-node',
  cluster: 'orders',
  runId: 'r',
  target: '17.10',
  node: 'pg-2',
} as const;
const run = (check: Partial<CheckSpec>, { signal } = new AbortController()) =>
  runCheck(
    { name: 'c', interval: 60_000, ...check },
    context,
    createSecretResolver({ TOKEN: 't0ken' }),
    signal,
  );

it.each([
  [['sh', '-c', 'echo $ROLLGATE_CHECK_CLUSTER $ROLLGATE_CHECK_NODE'], 'pass', 'orders pg-2'],
  [['echo', '$HOME; false'], 'pass', '$HOME; false'],
  [['sh', '-c', 'sleep 600 & seq 100000; echo broken; exit 3'], 'fail', '100000 broken'],
  [['/nonexistent/check'], 'unknown', 'ENOENT'],
])('the command %j has the verdict %s', async (command, verdict, observed) => {
  expect(await run({ command })).toEqual({ verdict, observed: expect.stringContaining(observed) as string });
});

it('kills the child processes of a canceled command', async () => {
  const cancel = new AbortController();
  let hasExited = false;
  const address = await serveTcp((socket) => {
    socket.resume().on('close', () => (hasExited = true));
    cancel.abort();
  });
  const script = `net.connect(${String(address.split(':')[1])}, '127.0.0.1').resume()`;
  await expect(
    run({ command: ['sh', '-c', '"$0" -e "$1" & wait', process.execPath, script] }, cancel),
  ).rejects.toThrow('aborted');
  await expect.poll(() => hasExited).toBe(true);
});

it('reports a command that exceeds the timeout as unknown', async () => {
  expect(await run({ command: ['sleep', '600'], timeout: 100 })).toMatchObject({ verdict: 'unknown' });
});

it('repeats an HTTP check after Retry-After until it passes', async () => {
  const { url, requests } = await serveHttp((_, n) => (n === 1 ? [503, '', { 'retry-after': '1' }] : [200]));
  expect(await run({ http: { url, token: 'env:TOKEN' }, interval: 10 })).toMatchObject({ verdict: 'pass' });
  expect(requests[1]?.headers.authorization).toBe('Bearer t0ken');
  expect(Number(requests[1]?.at) - Number(requests[0]?.at)).toBeGreaterThan(900);
});

it('does not pass on a redirect to a login page', async () => {
  const { url } = await serveHttp((_, n) => (n === 1 ? [302, '', { location: '/login' }] : [200]));
  expect(await run({ http: { url } })).toMatchObject({ verdict: 'fail' });
});

const url = 'https://ops.example';
it.each([
  [{}, 'exactly one'],
  [{ command: ['true'], http: { url } }, 'exactly one'],
  [{ command: 'make test' }, 'a list'],
  [{ command: [] }, 'executable'],
  [{ prometheus: { url, query: 'up' } }, 'threshold'],
  [{ http: { url, token: 'env:A', basicAuth: { username: 'a', password: 'env:B' } } }, 'not both'],
])('rejects the check %j', (check, message) => {
  expect(hookFields.checks.safeParse([{ name: 'c', ...check }]).error?.message).toContain(message);
});
