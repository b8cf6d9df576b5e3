import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext, NextStart } from '../../../../core/index.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
};

let stub: StubHost;
beforeEach(() => {
  stub = createStubHost();
  stub.write('data/member', '');
});
afterEach(() => stub.remove());

const startOf = (shown: readonly string[]): Promise<NextStart | undefined> => {
  stub.stand('systemctl', `cat <<'X'\n${shown.join('\n')}\nX`);
  return (
    createInstalledHost()(installedNode(stub, 'data', 'etcd')).lifecycle.nextStart?.(ctx) ??
    Promise.resolve(undefined)
  );
};
const command = (argv: string): string =>
  `ExecStart={ path=/usr/bin/etcd ; argv[]=${argv} ; ignore_errors=no ; start_time=[n/a] ; pid=0 }`;

test("resolves a unit's command and environment as systemd does", async () => {
  stub.write('conf/1.env', 'ETCD_NAME=first\n; ETCD_X=1\n # ETCD_X=1\nETCD_QUOTA_BACKEND_BYTES=8GB  \n');
  stub.write(
    'conf/2.env',
    `ETCD_NAME='a "b" '"c\\$"\nARGS="--debug --name='x y'"\nJSON={"a": \\\\ "b"}\nEMPTY=\nLONG=a\\\nb\n`,
  );
  const found = await startOf([
    command('/usr/bin/etcd $ARGS --x=${ETCD_QUOTA_BACKEND_BYTES} $$1 $NONE'),
    'Environment=ETCD_NAME=unit "ETCD_TOKEN=with \\"space\\""',
    `EnvironmentFiles=${join(stub.directory, 'conf/*.env')} (ignore_errors=no)`,
    `EnvironmentFiles=${join(stub.directory, 'conf/absent')} (ignore_errors=yes)`,
  ]);
  expect(found).toEqual({
    command: ['/usr/bin/etcd', '--debug', '--name=x y', '--x=8GB', '$1'],
    env: {
      ETCD_NAME: 'a "b" c$',
      ETCD_TOKEN: 'with "space"',
      ETCD_QUOTA_BACKEND_BYTES: '8GB',
      ARGS: "--debug --name='x y'",
      JSON: '{"a": \\ "b"}',
      EMPTY: '',
      LONG: 'ab',
    },
    unread: [],
  });
});

test('reports that an enabled unit starts at boot', async () => {
  expect(await startOf([command('/usr/bin/etcd'), 'UnitFileState=enabled'])).toHaveProperty('isAtBoot', true);
  expect(await startOf([command('/usr/bin/etcd'), 'UnitFileState=disabled'])).not.toHaveProperty('isAtBoot');
});

test('reports an unreadable environment file with its modification time', async () => {
  const path = stub.write('secret.env', 'ETCD_NAME=x');
  stub.stand('cat', `case $1 in *.env) exit 1 ;; *) exec /bin/cat "$@" ;; esac`);
  const found = await startOf([command('/usr/bin/etcd'), `EnvironmentFiles=${path} (ignore_errors=no)`]);
  expect(found).toEqual({
    command: ['/usr/bin/etcd'],
    env: {},
    unread: [{ path, changedAt: expect.stringMatching(/^\d{4}-.*Z$/) as string }],
  });
});
