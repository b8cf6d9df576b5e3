import { expect, test } from 'vitest';
import { ClusterSpec, type EffectContext, RollgateError } from '../../../../../core/index.js';
import { handOver } from '../../../../../adapters/systems/postgres/patroni/handover.js';

const cluster = ClusterSpec.parse({
  name: 'demo',
  system: 'postgres',
  settings: { user: 'postgres', manager: 'patroni' },
  nodes: [1, 2, 3].map((n) => ({ id: `p${n}`, address: `127.0.0.1:560${n}`, host: { kind: 'installed' } })),
});
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'test',
};

/**
 * Fakes Patroni with primary p1 on `timeline` and p2 at LSN `received`. The switchover takes effect unless
 * `answer` is `refused`.
 */
function patroni({
  timeline = 1,
  received = '0/3000060',
  answer = 'ok',
  hangs = false,
}: { timeline?: number; received?: string; answer?: 'ok' | 'refused' | 'unknown'; hangs?: boolean } = {}) {
  const asked: unknown[] = [];
  let primary = 'p1';
  const answersOf = (node: string): [RegExp, unknown][] => [
    [/NOT pg_is_in_recovery/, node === primary],
    [/pg_walfile_name/, timeline],
    [/pg_last_wal_receive_lsn/, received],
    [/pg_current_wal_lsn/, '0/3000060'],
  ];
  const sessions = {
    withClient: (_cluster: unknown, node: string, body: (client: unknown) => unknown) =>
      Promise.resolve(
        body({
          query: ({ text }: { text: string }) =>
            Promise.resolve({ rows: [[answersOf(node).find(([said]) => said.test(text))?.[1]]] }),
        }),
      ),
  };
  const client = {
    get: () =>
      hangs
        ? Promise.reject(new RollgateError('SYSTEM_UNREACHABLE', 'no answer', 'Retry.'))
        : Promise.resolve(),
    send: (...[, node, method, path, body]: unknown[]) => {
      asked.push([node, method, path, body]);
      if (answer !== 'refused') primary = 'p2';
      return answer === 'ok' ? Promise.resolve() : Promise.reject(new Error(`503 ${answer}`));
    },
  };
  const move = () =>
    handOver(
      { client, sessions } as never,
      ...([cluster, 'p1', { heir: 'p2', epoch: 1, timeoutMs: 50, pollMs: 5 }, ctx] as const),
    );
  return { asked, move };
}

test.each(['ok', 'unknown'] as const)(
  'R-ROLL-7: requests one switchover and verifies it on the servers (response: %s)',
  async (answer) => {
    const { asked, move } = patroni({ answer });
    await move();
    expect(asked).toEqual([['p1', 'POST', '/switchover', { leader: 'p1', candidate: 'p2' }]]);
  },
);

test.each([
  ['the candidate lacks writes', 'CANDIDATE_BEHIND', { received: '0/3000000' }],
  ['the primary has come back on a later timeline', 'PRIMARY_MOVED', { timeline: 3 }],
  ['Patroni hangs and could act on it later', 'SYSTEM_UNREACHABLE', { hangs: true }],
] as const)('R-ROLL-7: sends no request if %s', async (_when, code, state) => {
  const { asked, move } = patroni(state);
  await expect(move()).rejects.toMatchObject({ code });
  expect(asked).toEqual([]);
});

test('R-ROLL-7: reports a rejected request', async () => {
  await expect(patroni({ answer: 'refused' }).move()).rejects.toMatchObject({
    code: 'PROMOTION_UNVERIFIED',
    message: expect.stringContaining('503 refused') as string,
  });
});
