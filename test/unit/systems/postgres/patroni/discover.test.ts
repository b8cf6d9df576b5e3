import { expect, it } from 'vitest';
import { discoverPatroni } from '../../../../../adapters/systems/postgres/patroni/discover.js';
import { restApi } from './rest-api.js';

it.each([
  ['requires a login for changes', 401, { user: 'patroni', password: 'env:PATRONI_RESTAPI_PASSWORD' }],
  ['allows unauthenticated changes', 400, undefined],
])('R-SPEC-1: discovers that Patroni %s', async (_, status, login) => {
  const patroni = { scope: 'orders', version: '4.1.4', name: 'p1' };
  const member = { state: 'running', role: 'replica', patroni };
  const api = await restApi({
    get: (__, path) => (path === '/cluster' ? { members: [], scope: 'orders' } : member),
    change: () => [status, ''],
  });
  try {
    const secrets = { resolve: () => Promise.resolve(''), redact: (text: string) => text };
    const at = new URL(`http://${api.addresses['p1'] ?? ''}`);
    const { settings } = await discoverPatroni(at, {}, secrets);
    expect((settings['patroni'] as { login?: unknown }).login).toEqual(login);
    // Patroni rejects an empty change from any caller, so this request is harmless.
    expect(api.changes).toEqual(['PATCH /config {}']);
  } finally {
    api.close();
  }
});
