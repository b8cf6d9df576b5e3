import { expect, it } from 'vitest';
import { rollgate } from '../../support/client/rollgate.js';

it.each([
  ['no_quorum', 'NO_QUORUM', 'sole-synchronous-replica-down'],
  ['min-replicas-lowered', 'NO_QUORUM', 'min-replicas-lowered'],
  ['setting/NAME', 'PG_CANDIDATE_SETTING', 'setting/NAME'],
  ['setting/pgaudit.log', 'PG_CANDIDATE_SETTING', 'setting/pgaudit.log'],
  ['collation-version', 'PG_COLLATION_VERSION', 'collation-version'],
  ['collation-versions', 'PG_COLLATIONS', 'collation-versions'],
])('rollgate explain %s describes %s', async (term, code, accept) => {
  const { stdout } = await rollgate(['explain', term, '--output', 'json']);
  expect(JSON.parse(stdout)).toContainEqual(expect.objectContaining({ code, accept }));
});

it.each(['setting/', 'host-rules/x', 'NO_QUORUMS'])('rollgate explain rejects %s', async (term) => {
  expect(await rollgate(['explain', term])).toMatchObject({ code: 2 });
});
