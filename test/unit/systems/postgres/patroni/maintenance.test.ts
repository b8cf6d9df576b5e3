import { afterEach, expect, test, vi } from 'vitest';
import { ClusterSpec, type EffectContext, RollgateError } from '../../../../../core/index.js';
import type { PatroniClient } from '../../../../../adapters/systems/postgres/patroni/client.js';
import { createMaintenance } from '../../../../../adapters/systems/postgres/patroni/maintenance.js';
import {
  transferLeaderLock,
  wakeAfterExit,
} from '../../../../../adapters/systems/postgres/patroni/leader-lock.js';
import { fakeHost } from '../../../../support/hosts/overrides.js';

const cluster = ClusterSpec.parse({
  name: 'demo',
  system: 'postgres',
  settings: { user: 'postgres', manager: 'patroni' },
  nodes: [1, 2, 3].map((n) => ({
    id: `p${n}`,
    address: `127.0.0.1:560${n}`,
    host: { kind: 'installed', dataDir: '/data' },
  })),
});
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'test',
};
const client: PatroniClient = {
  get: (_cluster, _node, _path, schema) =>
    Promise.resolve(schema.parse({ members: [], pause: true, scope: 'demo' })),
  send: () => Promise.resolve(),
};

/** With `ends`, the watchdog is restarting the old primary p1. With `gone`, p3's host is unreachable. */
function maintenanceWhere(state: { readonly ends: boolean; readonly gone?: boolean }) {
  const host = fakeHost(({ node }) => ({
    watchdog: {
      arm: () =>
        node.id === 'p3' && state.gone
          ? Promise.reject(new RollgateError('HOST_UNKNOWN', 'no answer', ''))
          : Promise.resolve(node.id !== 'p1' || !state.ends),
    },
  }));
  return createMaintenance(client, host);
}

afterEach(() => void vi.restoreAllMocks());

test.each([false, true])(
  'R-ROLL-7: every check detects a watchdog restarting the old primary (another host down: %s)',
  async (gone) => {
    const maintenance = maintenanceWhere({ ends: true, gone });
    await maintenance.renew(cluster, ctx);
    expect(await maintenance.ensureArmed(cluster, 'p1', ctx)).toBe(false);
    expect(await maintenance.ensureArmed(cluster, 'p1', ctx)).toBe(false);
    expect(maintenance.isRecentlyArmed(cluster, 'p1')).toBe(false);
  },
);

test('R-ROLL-7: a stalled worker no longer assumes that the watchdogs are armed', async () => {
  const maintenance = maintenanceWhere({ ends: false });
  await maintenance.renew(cluster, ctx);
  expect(maintenance.isRecentlyArmed(cluster, 'p1')).toBe(true);
  const now = performance.now();
  vi.spyOn(performance, 'now').mockReturnValue(now + 16_000);
  expect(maintenance.isRecentlyArmed(cluster, 'p1')).toBe(false);
});

test('R-ROLL-7: requests no promotion while the watchdog restarts the old primary', async () => {
  const asked: string[] = [];
  const deps = {
    client: {
      ...client,
      send: (...[, , , path]: Parameters<PatroniClient['send']>) => (asked.push(path), Promise.resolve()),
    },
    maintenance: maintenanceWhere({ ends: true }),
  };
  const promoted = transferLeaderLock(
    deps as never,
    cluster,
    { id: 'p2' } as never,
    { node: 'p1' },
    { timeoutMs: 1000, pollMs: 10 },
    ctx,
  );
  await expect(promoted).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  expect(asked).not.toContain('/failover');
});

test.each([
  [2, ['running', 'running', 'stopped', 'woken']],
  [Infinity, ['running']],
])("does not wake a fenced primary's Patroni while its server is running (%d polls)", async (runs, last) => {
  const seen: string[] = [];
  const status = () => {
    const kind = seen.length < runs ? 'running' : 'stopped';
    seen.push(kind);
    return Promise.resolve({ kind });
  };
  const deps = {
    host: () => ({ lifecycle: { status } }),
    launch: () => ({}),
    maintenance: { wake: () => seen.push('woken') },
  };
  expect(await wakeAfterExit(deps as never, cluster, 'p1', ctx)).toBe(last.includes('woken'));
  expect(seen.slice(-last.length)).toEqual(last);
});

/** Creates a client for which p1 hangs. A real Patroni would apply a pending request when it recovers. */
function hanging(): {
  readonly changes: string[];
  readonly canceled: string[];
  readonly client: PatroniClient;
} {
  const [changes, canceled]: [string[], string[]] = [[], []];
  const silent = new RollgateError('SYSTEM_UNREACHABLE', 'no answer', '');
  return {
    changes,
    canceled,
    client: {
      get: (_cluster, node, _path, schema) =>
        node === 'p1'
          ? Promise.reject(silent)
          : Promise.resolve(schema.parse({ members: [], scope: 'demo', rollgate: { run: 'test' } })),
      send: (...[, node, , , body]) => {
        if ('pause' in (body as object)) changes.push(node);
        return node === 'p1' ? Promise.reject(silent) : Promise.resolve();
      },
    },
  };
}

test('R-ROLL-7: sends no change to a hung Patroni and leaves its watchdog armed', async () => {
  const { changes, canceled, client: partly } = hanging();
  const host = fakeHost(({ node }) => ({
    watchdog: { cancel: () => Promise.resolve(canceled.push(node.id) > 0) },
  }));
  await createMaintenance(partly, host).end(cluster, ctx);
  expect(changes).toEqual(['p2']);
  expect(canceled.sort()).toEqual(['p2', 'p3']);
});

test('R-ROLL-7: rearms the watchdogs after enabling maintenance mode late, even if canceled', async () => {
  const stop = new AbortController();
  const done: string[] = [];
  const late: PatroniClient = {
    ...client,
    send: (...[, , , , body]) => {
      if (!('pause' in (body as object))) return Promise.resolve();
      const now = performance.now();
      vi.spyOn(performance, 'now').mockReturnValue(now + 26_000);
      stop.abort();
      done.push('begun');
      return Promise.resolve();
    },
  };
  const host = fakeHost(({ node }) => ({
    exec: { run: () => Promise.resolve({ code: 0, stdout: '', stderr: '' }) },
    watchdog: {
      arm: (_watchdog: unknown, { signal }: EffectContext) => {
        signal.throwIfAborted();
        done.push(node.id);
        return Promise.resolve(true);
      },
    },
  }));
  const begun = createMaintenance(late, host).begin(cluster, { ...ctx, signal: stop.signal });
  await expect(begun).rejects.toThrow();
  expect(done).toEqual(['p1', 'p2', 'p3', 'begun', 'p1', 'p2', 'p3']);
});
