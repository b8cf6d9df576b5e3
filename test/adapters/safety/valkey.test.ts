import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { inspectRules } from '../../support/safety/inspect.js';
import { addLine } from '../../support/safety/subject.js';
import { configFileOf } from '../../support/valkey-config.js';
import { startSystem } from '../../support/valkey-system.js';

const ids = ['n1', 'n2', 'n3'];

it('distinguishes an edit from a value that a restart would lose, and shows no password', async () => {
  const { sample } = await startSystem({ config: ['maxmemory 20mb', 'proc-title-template "{title} é"'] });
  const inspect = () => inspectRules(sample.cluster);
  for (const id of ids) await addLine(configFileOf(sample, id), 'maxmemory 1gb');
  await sample.call('n1', 'CONFIG', 'SET', 'replica-priority', '100');
  expect(await inspect()).toMatchObject({ risks: [], notes: [expect.stringContaining('1073741824')] });

  for (const id of ids) await sample.call(id, 'CONFIG', 'SET', 'maxmemory', '2gb', 'masterauth', 'hunter2');
  expect((await inspect()).obstacles).toMatchObject([
    { code: 'RESTART_WOULD_CHANGE', acceptAs: 'setting/masterauth' },
    { code: 'RESTART_WOULD_CHANGE', acceptAs: 'setting/maxmemory' },
  ]);
  await addLine(configFileOf(sample, 'n2'), 'user broken on hunter2');
  expect((await inspect()).obstacles).toContainEqual(
    expect.objectContaining({ code: 'WOULD_NOT_START', node: 'n2' }),
  );
  expect(JSON.stringify(await inspect())).not.toMatch(/hunter2|sample-admin/);
});

it('compares the users in ACL files with the permissions of 0.2.0, and names the permission to add', async () => {
  const { sample } = await startSystem({});
  for (const id of ids) {
    await sample.call(id, 'ACL', 'SETUSER', 'rollgate', '-acl|list');
    await writeFile(join(sample.directory, id, 'data', 'users.acl'), await sample.call(id, 'ACL', 'LIST'));
    const file = configFileOf(sample, id);
    await writeFile(
      file,
      `${(await readFile(file, 'utf8')).replace(/^(user|include) .*/gm, '')}aclfile users.acl\n`,
    );
  }
  expect(await inspectRules(sample.cluster)).toMatchObject({
    risks: [],
    safety: { unverified: [expect.stringContaining('+acl|list')] },
  });
  await addLine(join(sample.directory, 'n1', 'data', 'users.acl'), 'user app on >secret');
  expect((await inspectRules(sample.cluster)).risks).toEqual(['user/app']);
  expect(await sample.call('n1', 'ACL', 'LOG')).toBe('');
});

it('reports evictions as damage', async () => {
  const { sample, system, ctx } = await startSystem({ config: ['maxmemory-policy allkeys-lru'] });
  const problems = async () =>
    (await system.safety?.readHealth?.(sample.cluster, ctx))?.checks.flatMap((c) => c.problem ?? []);
  await sample.call('n1', 'SET', 'key', 'value');
  expect(await problems()).toEqual([]);
  await sample.call('n1', 'CONFIG', 'SET', 'maxmemory', '1');
  expect(await problems()).toMatchObject([{ isPermanent: true }]);
});

it('does not report a cache that fills under the limit that it had before the run', async () => {
  const { sample, system, ctx } = await startSystem({
    config: ['maxmemory-policy allkeys-lru', 'maxmemory 20mb'],
  });
  const problems = async (runId = ctx.runId) =>
    (await system.safety?.readHealth?.(sample.cluster, { ...ctx, runId }))?.checks.flatMap(
      (c) => c.problem ?? [],
    );
  await system.keepUpstream?.(sample.cluster, 'n1', ctx);
  for (let i = 0; i < 12; i++) await sample.call('n1', 'SETRANGE', `key${i}`, '2000000', 'x');
  expect(await problems()).toEqual([]);
  expect(await problems('another')).toHaveLength(1);
  await sample.call('n1', 'CONFIG', 'SET', 'maxmemory', '10mb');
  await system.keepUpstream?.(sample.cluster, 'n1', ctx);
  expect(await problems()).toHaveLength(1);
});

it('takes the options in a custom start command into account', async () => {
  const { sample } = await startSystem({});
  for (const id of ids) await sample.call(id, 'CONFIG', 'SET', 'maxmemory', '1gb');
  const nodes = sample.cluster.nodes.map((node) => {
    const start = [
      'setsid',
      '--fork',
      '/bin/valkey-server',
      configFileOf(sample, node.id),
      '--maxmemory',
      '1gb',
    ];
    return { ...node, host: { ...node.host, service: { ...(node.host['service'] as object), start } } };
  });
  expect(await inspectRules({ ...sample.cluster, nodes })).toMatchObject({ risks: [], notes: [] });
});

it('names a command that only a replica disables, and the users that lose their channels after Redis 6.2', async () => {
  const config = ['user app on >secret +get +set +del +ping +info +publish'];
  const { sample, system, ctx } = await startSystem({ product: 'redis', versions: ['6.2.6'], config });
  await addLine(configFileOf(sample, 'n2'), 'rename-command EVAL ""');
  expect((await inspectRules(sample.cluster)).risks).toEqual(['setting/rename-command.eval']);
  const risks = async () =>
    (await system.rehearse?.(sample.cluster, { nodes: ['n1'], versions: ['7.4.7'] }, ctx))?.map(
      (o) => o.acceptAs,
    );
  await sample.call('n1', 'PUBLISH', 'news', 'text');
  expect(await risks()).toContain('setting/acl-pubsub-default');
  await addLine(configFileOf(sample, 'n1'), 'acl-pubsub-default allchannels');
  expect(await risks()).not.toContain('setting/acl-pubsub-default');
});

it('does not compare databases in cluster mode, where Redis 7 overrides it and other versions do not', async () => {
  const options = {
    product: 'redis',
    mode: 'cluster',
    shards: 1,
    nodesEach: 1,
    config: ['databases 16'],
  } as const;
  const { sample, system, ctx } = await startSystem(options);
  expect(await sample.call('a1', 'CONFIG', 'GET', 'databases')).toBe('databases\n1');
  const { facts } = (await system.safety?.readNode(sample.cluster, 'a1', ctx)) ?? expect.unreachable();
  expect(facts).toHaveProperty(['setting/maxmemory']);
  expect(facts).not.toHaveProperty(['setting/databases']);
});

it.each(['redis', 'valkey'] as const)(
  'predicts the save lines that %s loads after an include',
  async (product) => {
    // The sample includes a file before these lines.
    const { sample } = await startSystem({ product, nodesEach: 2, config: ['save 900 1', 'save 300 10'] });
    expect(await inspectRules(sample.cluster)).toMatchObject({ risks: [], notes: [] });
  },
);
