import { expect, it } from 'vitest';
import { formatHbaRules } from '../../../../adapters/systems/postgres/growth/host-rules.js';
import { offlineHbaObstacles } from '../../../../adapters/systems/postgres/standby/client-checks.js';

const ofSource =
  'local all postgres peer\nhostssl shop app 10.0.0.0/24 md5\nhostssl all dba 10.0.0.0/8 md5\n';
const compare = (text: string) =>
  offlineHbaObstacles('new-1', { text, place: 'its file' }, { node: 'pg-1', settings: {} }, ofSource, 'dba');

it('reports pg_hba.conf client rules that differ between a target node and the source', () => {
  expect(compare('local all postgres peer\nhost shop app 10.0.0.0/24 md5\n')).toMatchObject([
    {
      code: 'PG_HOST_RULES',
      acceptAs: 'host-rules',
      message: expect.stringMatching(
        /new-1 .*pg-1.*missing "hostssl shop app 10.0.0.0\/24 md5";.* "host shop app 10.0.0.0\/24 md5"$/,
      ) as string,
    },
  ]);
});

it('ignores formatting and the rules for rollgate and replication', () => {
  const own = 'host replication repl all md5\nhost shop rollgate_probe all md5\n';
  expect(
    compare(`local all postgres peer # ours\nhostssl "shop"  app 10.0.0.0 255.255.255.0 md5\n${own}`),
  ).toEqual([]);
  expect(compare('include_dir rules.d')).toEqual([]);
});

it('suggests hostssl for clients that currently use TLS', () => {
  expect(formatHbaRules([{ database: 'shop', user: 'app', from: '10.0.0.1', isEncrypted: true }])).toBe(
    '"hostssl shop app 10.0.0.1/32"',
  );
});
