import { afterAll, expect, it, vi } from 'vitest';
import { RollgateError } from '../../../../core/index.js';
import { loginObstacles } from '../../../../adapters/systems/postgres/clone/login.js';
import { createFollow } from '../../../../adapters/systems/postgres/standby/follow.js';

// Test files share a process, so no other file may load these modules before or after the mocks.
vi.hoisted(() => vi.resetModules());
afterAll(() => vi.resetModules());

const { slots, primary, hostCtx } = vi.hoisted(() => ({
  slots: new Set<string>(),
  primary: { node: 'a-1', tablespaces: [], settings: {} },
  hostCtx: { id: 'b-1', spec: {} },
}));
const fail = (code: RollgateError['code']) => Promise.reject(new RollgateError(code, code, ''));

vi.mock('../../../../adapters/systems/postgres/clone/members.js', () => ({ queryPrimary: () => primary }));
vi.mock('../../../../adapters/systems/postgres/server/conninfo.js', async (original) => ({
  ...(await original<object>()),
  endpointOf: () => ({ host: 'a-1', port: 5432 }),
}));
vi.mock('../../../../adapters/systems/postgres/server/primary.js', () => ({
  primaryOrError: () => new RollgateError('NO_PRIMARY', '', ''),
}));
vi.mock('../../../../adapters/systems/postgres/standby/target-node.js', () => ({
  hostContextsFor: () => [hostCtx],
  requireTargetNode: () => ({ hostCtx, login: { conninfo: new Map(), env: {} } }),
}));
vi.mock('../../../../adapters/systems/postgres/standby/slots.js', () => ({
  slotFor: () => 'standby',
  reserveStandbySlot: () => slots.add('standby'),
  dropSlots: (_deps: unknown, _source: unknown, names: string[]) => names.map((name) => slots.delete(name)),
}));
vi.mock('../../../../adapters/systems/postgres/standby/work.js', () => ({
  reserveHost: () => undefined,
  readHostState: () => ({ hostCtx, dataOrigin: 'none' }),
  runStandbyJob: () => fail('MIGRATION_RESTART'),
}));
vi.mock('../../../../adapters/systems/postgres/standby/wipe.js', () => ({
  wipe: (_deps: unknown, _pair: unknown, hosts: unknown[]) => hosts.length > 0 && fail('HOST_UNKNOWN'),
}));

it('drops the slot of an unusable standby even if its host cannot be cleaned up', async () => {
  const pair = { source: {}, destination: { settings: { user: 'postgres' } } };
  const following = createFollow({} as never)(pair as never, { maxRate: undefined }, {} as never);
  await expect(following).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  expect([...slots]).toEqual([]);
});

it('names the omitted sslpassword when a replication login fails, without revealing it', async () => {
  const run = vi.fn(() => ({ code: 2, stdout: '', stderr: 'could not load private key file' }));
  const login = { bin: '/bin', env: {}, conninfo: new Map([['sslpassword', 'passphrase']]) };
  const host = { ...hostCtx, host: { exec: { run } } };
  const obstacles = await loginObstacles({} as never, host as never, login, [primary as never]);
  expect(obstacles[0]?.remedy).toContain('sslpassword');
  expect(JSON.stringify([obstacles, run.mock.calls])).not.toContain('passphrase');
});
