import { execFile } from 'node:child_process';
import { chmod, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { inCheckout } from '../../../../lab/checkout.js';
import { loadScript } from '../../../../adapters/shell/load-script.js';

const script = loadScript(
  `file://${inCheckout('adapters/systems/etcd/next-version/x')}`,
  './from-package.sh',
);
let directory: string;

/** Installs fakes of the Debian package tools, for which a package's contents are a directory. */
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-package-'));
  const standIns = {
    'apt-config': `echo "d='${directory}/fetched'"`,
    'apt-get': `case $* in *=1:3.7*) echo "'file:${directory}/repo/etcd-server_3.7_all.deb' x 1";; esac`,
    'dpkg-deb': `tar -c -C "$2.content" .`,
  };
  await mkdir(join(directory, 'bin'));
  await mkdir(join(directory, 'tmp'));
  for (const [name, text] of Object.entries(standIns)) await executable(join(directory, 'bin', name), text);
  for (const deb of ['fetched/etcd-server_1%3a3.6_amd64.deb', 'repo/etcd-server_3.7_all.deb']) {
    await mkdir(join(directory, `${deb}.content`, 'usr/bin'), { recursive: true });
    await writeFile(join(directory, deb), '');
    await executable(join(directory, `${deb}.content`, 'usr/bin/etcd'), `echo "${deb} $*"; exit 3`);
  }
});
afterEach(() => rm(directory, { recursive: true }));

async function executable(path: string, text: string): Promise<void> {
  await writeFile(path, `#!/bin/sh\n${text}\n`);
  await chmod(path, 0o755);
}

const run = (packages: string): Promise<[number | string | null | undefined, string]> =>
  new Promise((done) => {
    const env = { PATH: `${directory}/bin:${process.env['PATH'] ?? ''}`, TMPDIR: join(directory, 'tmp') };
    execFile('/bin/sh', ['-c', script, 'sh', 'etcd', packages, '--name=a b'], { env }, (error, stdout) =>
      done([error?.code, stdout.trim()]),
    );
  });

test('R-PLAN-2: runs a binary from a downloaded package and cleans up', async () => {
  expect(await run('etcd-client=1:3.6 etcd-server=1:3.6')).toEqual([
    3,
    'fetched/etcd-server_1%3a3.6_amd64.deb --name=a b',
  ]);
  expect(await run('etcd-server=1:3.7')).toEqual([3, 'repo/etcd-server_3.7_all.deb --name=a b']);
  expect(await run('etcd-server=1:3.8')).toEqual([44, '']);
  expect(await readdir(join(directory, 'tmp'))).toEqual([]);
});
