import { expect, test } from 'vitest';
import type { Dependencies } from '../../../../../adapters/systems/postgres/patroni/in-place/member.js';
import { startMembers } from '../../../../../adapters/systems/postgres/patroni/in-place/start.js';
import { Model } from '../../../../fakes/model.js';

test('removes the standby override of an earlier attempt, and keeps lines that are not UTF-8', async () => {
  const own = "search_path = 'café'\n";
  let file = Buffer.from(`synchronous_standby_names = '1 (rollgate_upgrade, *)'\n${own}`, 'latin1');
  const deps = {
    client: { get: () => Promise.resolve({ pause: false }) },
    sessions: { withClient: () => Promise.resolve() },
    launch: () => ({}),
    host: () => ({
      node: { id: 'a', host: {} },
      lifecycle: { status: () => ({ kind: 'running' }) },
      files: { read: () => file, write: (_: string, content: Buffer) => (file = Buffer.from(content)) },
    }),
  } as unknown as Dependencies;
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
  await startMembers(deps, new Model().cluster('c'), { primary: 'a', replicas: [] }, ctx);
  expect(file.toString('latin1')).toBe(own);
});
