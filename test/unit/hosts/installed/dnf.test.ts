import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ArtifactSpec, EffectContext, LaunchSpec, NodeSpec } from '../../../../core/index.js';
import { sudoers } from '../../../../adapters/hosts/installed/access.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { InstalledHostSettings } from '../../../../adapters/hosts/installed/settings.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { permitOnly } from '../../../support/machines/permit-only.js';

/* These tests use fakes. `test/machines/dnf.test.ts` covers the real dnf and rpm. */

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
  token: 1,
};
const launch: LaunchSpec = { executable: 'postgres', args: [], env: {}, stopSignal: 'SIGINT' };
const artifact: ArtifactSpec = {
  packages: { postgresql17: '17.10-1PGDG.rhel9', 'postgresql17-server': '17.10-1PGDG.rhel9' },
};

/**
 * A fake `rpm`. The `versions` file has one installed version per line, or two lines after an interruption.
 */
const rpm = `
case "$*" in
  -U*) [ ! -e "$desk/lacking" ] || { echo 'error: Failed dependencies' >&2; exit 1; }
    case "$*" in *--test*) ;; *) echo 17.10-1PGDG.rhel9 >"$desk/versions" ;; esac ;;
  *REQUIRENAME*) while read -r v; do echo "postgresql17-server $v postgresql17(x86-64) = $v"; done <"$desk/versions" ;;
  *ARCH*) while read -r v; do echo postgresql17.x86_64; done <"$desk/versions" ;;
  *) shift 3; for name; do sed "s/^/$name=/" "$desk/versions"; done ;;
esac`;

/** A fake `find`. The `kept` file exists when package files are cached. */
const find = `
case "$*" in
  *'-exec rpm '*) exec rpm -U "$@" ;;
  *'-exec mv '*) touch "$desk/kept" ;;
  *) [ ! -e "$desk/kept" ] || echo kept.rpm ;;
esac`;

let stub: StubHost;
let node: NodeSpec;
const host = createInstalledHost();
beforeEach(() => {
  stub = createStubHost();
  stub.write('versions', '17.5-1PGDG.rhel9\n');
  stub.write('locks', '# Added lock on Thu Dec 24 11:08:50 2026\npostgresql17-0:17.5-1PGDG.rhel9.*\n');
  stub.stand('rpm', rpm);
  stub.stand('find', find);
  stub.stand('mkdir');
  stub.stand('systemctl', 'echo 0');
  stub.stand('sed', 'case "$*" in */versionlock.conf) echo "$desk/locks" ;; *) exec /bin/sed "$@" ;; esac');
  const installed = installedNode(stub, 'home', 'postgresql-17');
  node = { ...installed, host: { ...installed.host, package: { kind: 'dnf', name: 'postgresql17-server' } } };
});
afterEach(() => stub.remove());
/** Simulates a non-root login for which sudo denies commands that contain `words`. */
const refuse = (words: string): void => {
  stub.login('rollgate', 1000);
  const permitted = stub.read('bin/sudo').split('\n').slice(2).join('\n');
  stub.stand('sudo', `case "$*" in *"-l "*"${words}"*) exit 1 ;; esac; ${permitted}`);
};

test('R-HOST-3: installs cached packages and moves the version lock', async () => {
  stub.stand('dnf');
  stub.write('kept', '');
  expect(await host(node).software.installedVersion(ctx)).toBe('17.5');
  await host(node).software.install('17.10', artifact, launch, ctx);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.10');
  expect(stub.calls('dnf').map((call) => call.split(' ')[0])).toEqual(['versionlock', 'versionlock']);
  expect(stub.calls('dnf').at(-1)).toBe('versionlock --setopt=reposdir=/dev/null add postgresql17');
});

test('R-HOST-3: repeats an interrupted installation', async () => {
  stub.stand('dnf');
  stub.write('versions', '17.5-1PGDG.rhel9\n17.10-1PGDG.rhel9\n');
  expect(await host(node).software.installedVersion(ctx)).toBeUndefined();
  await host(node).software.install('17.10', artifact, launch, ctx);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.10');
});

test("R-HOST-3: includes rpm's output in an installation error", async () => {
  stub.stand('dnf');
  stub.write('kept', '');
  stub.write('lacking', '');
  await expect(host(node).software.install('17.10', artifact, launch, ctx)).rejects.toMatchObject({
    code: 'HOST_INSTALL_FAILED',
    message: expect.stringContaining('Failed dependencies') as unknown,
  });
});

test.each([
  ['packages that dnf provides still need caching', ':', { kind: 'ok', fetch: true }],
  [
    'stale metadata does not hide an available version',
    '[ "$1" = repoquery ] || { echo "Error: Unable to find a match" >&2; exit 1; }; printf "%s-17.10-1PGDG.rhel9\\n" postgresql17 postgresql17-server',
    { kind: 'ok', fetch: true },
  ],
  [
    'packages that need downloading are accepted',
    `echo 'cannot be downloaded due to "--cacheonly" option' >&2; exit 1`,
    { kind: 'ok', fetch: true },
  ],
  [
    'packages that dnf cannot install are missing',
    'echo "Error: Unable to find a match" >&2; exit 1',
    { kind: 'missing', seen: expect.stringContaining('Unable to find') as unknown },
  ],
  [
    'a dependency that would have to be updated is named',
    `printf ' postgresql17  x86_64  17.10-1PGDG.rhel9  pgdg17  2 M\\n openssl-libs\\n    x86_64  1:3.5.1-3.el9  baseos  2 M\\n'`,
    {
      kind: 'missing',
      remedy: expect.stringContaining('dnf install openssl-libs-1:3.5.1-3.el9"') as unknown,
    },
  ],
  [
    'the state is unknown without permission to run dnf',
    'echo "sudo: a password is required" >&2; exit 1',
    { kind: 'unknown' },
  ],
])('R-PLAN-2: %s', async (_what, dnf, state) => {
  stub.stand('dnf', dnf);
  expect((await host(node).software.verify('17.10', artifact, ctx)).state).toMatchObject(state);
});

test('R-PLAN-2: requires related packages to be declared together', async () => {
  const { state } = await host(node).software.verify(
    '17.10',
    { packages: { 'postgresql17-server': '17.10-1PGDG.rhel9' } },
    ctx,
  );
  expect(state).toMatchObject({
    kind: 'missing',
    seen: expect.stringMatching(/^postgresql17 .* postgresql17-server/) as unknown,
  });
});

test('R-PLAN-2: resolves an undeclared version and related packages from the repositories', async () => {
  stub.stand('dnf', '[ "$1" != repoquery ] || echo postgresql17-server-17.10-1PGDG.rhel9');
  const stateOf = async (version: string) =>
    (await host(node).software.verify(version, undefined, ctx)).state;
  expect(await stateOf('17.10')).toMatchObject({ kind: 'ok', packages: artifact.packages });
  expect(await stateOf('17.11')).toMatchObject({
    kind: 'missing',
    remedy: expect.stringContaining('dnf list --refresh') as unknown,
  });
  refuse('dnf install');
  expect(await stateOf('17.10')).toMatchObject({
    kind: 'undeclared',
    remedy: expect.stringContaining(
      "'17.10': { packages: { postgresql17: '17.10-1PGDG.rhel9', postgresql17-server: '17.10-1PGDG.rhel9' } }",
    ) as unknown,
  });
});

test('R-HOST-3: downloads packages in advance or reports why it cannot', async () => {
  stub.stand(
    'dnf',
    `case "$*" in
      *--downloadonly*) [ ! -e "$desk/away" ] || { echo 'Error: Failed to download metadata' >&2; exit 1; }; touch "$desk/fetched" ;;
      *) [ -e "$desk/fetched" ] || { echo 'due to "--cacheonly" option' >&2; exit 1; } ;;
    esac`,
  );
  stub.write('away', '');
  await expect(host(node).software.fetch?.('17.10', artifact, ctx)).rejects.toMatchObject({
    code: 'HOST_INSTALL_FAILED',
    message: expect.stringContaining('Failed to download') as unknown,
  });
  refuse('--downloadonly');
  expect((await host(node).software.verify('17.10', artifact, ctx)).state).toMatchObject({
    kind: 'missing',
    seen: expect.stringMatching(/downloaded.*--downloadonly/s) as unknown,
  });
  stub.login('rollgate', 0);
  rmSync(join(stub.directory, 'away'));
  await host(node).software.fetch?.('17.10', artifact, ctx);
  await host(node).software.fetch?.('17.10', artifact, ctx);
  expect(stub.calls('dnf').filter((call) => call.includes('--downloadonly'))).toHaveLength(2);
  // Once the packages are cached, the repositories no longer matter.
  stub.stand('dnf', 'exit 1');
  expect((await host(node).software.verify('17.10', artifact, ctx)).state).not.toHaveProperty('fetch');
  stub.write('lacking', '');
  expect((await host(node).software.verify('17.10', artifact, ctx)).state).toMatchObject({
    kind: 'missing',
    seen: expect.stringContaining('Failed dependencies') as unknown,
  });
});

test('R-HOST-3: rebuilds installed packages that no repository provides before changing a node', async () => {
  const former = {
    packages: { postgresql17: '17.5-1PGDG.rhel9', 'postgresql17-server': '17.5-1PGDG.rhel9' },
  };
  const stateOf = async () => (await host(node).software.verify('17.5', former, ctx)).state;
  const dnf = (offered: string): void => {
    stub.stand(
      'dnf',
      `case "$*" in
        *repoquery*rpmrebuild) ${offered} ;; *repoquery*) echo postgresql17-server-17.10-1PGDG.rhel9 ;;
        *reinstall*) echo 'Error: No packages marked for reinstall.' >&2; exit 1 ;;
      esac`,
    );
  };
  dnf('');
  stub.lacks('rpmrebuild');
  expect(await stateOf()).toMatchObject({
    kind: 'missing',
    remedy: expect.stringContaining('dnf install epel-release') as unknown,
  });
  await expect(host(node).software.fetch?.('17.5', former, ctx)).rejects.toMatchObject({
    code: 'HOST_INSTALL_FAILED',
    message: expect.stringContaining('dnf install epel-release') as unknown,
  });
  dnf('echo rpmrebuild-0:2.16-1.el9.noarch');
  refuse('rpmrebuild --batch');
  expect(await stateOf()).toMatchObject({
    kind: 'missing',
    seen: expect.stringMatching(/rebuilt.*rpmrebuild/s) as unknown,
  });
  stub.login('rollgate', 0);
  expect(await stateOf()).toMatchObject({ kind: 'ok', fetch: true });
  stub.stand('rpmrebuild', 'touch "$desk/kept"');
  await host(node).software.fetch?.('17.5', former, ctx);
  expect(stub.calls('rpmrebuild').map((call) => call.split(' ').at(-1))).toEqual(
    Object.keys(former.packages),
  );
  expect(await stateOf()).not.toHaveProperty('fetch');
});

test('R-HOST-4: generates sudo rules for dnf and reports a missing versionlock permission', async () => {
  const artifacts = { '17.10': artifact };
  const rights = sudoers('rollgate', InstalledHostSettings.parse(node.host), artifacts);
  expect(rights).toContain('/usr/bin/systemctl stop dnf-automatic.timer');
  expect(rights).toMatch(
    /\/usr\/bin\/dnf install [^\n]* postgresql17-17.10-1PGDG.rhel9 postgresql17-server-17.10/,
  );
  for (const way of ['install', 'reinstall'])
    expect(rights).toMatch(
      new RegExp(
        `/usr/bin/dnf ${way} [^\\n]* --downloadonly [^\\n]*/var/cache/rollgate/fetched postgresql17-17`,
      ),
    );
  expect(rights).toMatch(/\/usr\/bin\/dnf install [^\n]* rpmrebuild\n/);
  expect(rights).toMatch(/\/usr\/bin\/env rpmrebuild --batch [^\n]* postgresql17-server\n/);
  expect(rights).toContain(
    String.raw`/usr/bin/dnf versionlock --setopt\=reposdir\=/dev/null add postgresql17`,
  );
  refuse('dnf versionlock');
  const found = await host(node).lifecycle.preflight?.(launch, artifacts, ctx);
  expect(found?.filter((o) => o.code === 'HOST_RIGHTS')).toMatchObject([
    { acceptAs: 'hold-lost', message: expect.stringMatching(/hold on postgresql17 /) as unknown },
  ]);
});

test('R-PLAN-2: dnf 5 is rejected by name', async () => {
  stub.stand('dnf5');
  symlinkSync('dnf5', join(stub.directory, 'bin/dnf'));
  expect((await host(node).software.verify('17.10', artifact, ctx)).state).toMatchObject({
    kind: 'missing',
    seen: expect.stringContaining('dnf 5') as unknown,
  });
});

test('R-HOST-4: the sudo rules of 0.1.0 still permit an installation', async () => {
  stub.stand('dnf');
  stub.write('kept', '');
  const restore =
    'find /var/cache/rollgate/postgresql17-17.10-1PGDG.rhel9 -name *.rpm -exec rpm -U --oldpackage --replacepkgs --replacefiles {} +';
  const locks = ['postgresql17', 'postgresql17-server'].flatMap((name) =>
    ['delete', 'add'].map((change) => `dnf versionlock --disablerepo=* ${change} ${name}`),
  );
  permitOnly(stub, [restore, ...locks]);
  await host(node).software.install('17.10', artifact, launch, ctx);
  expect(stub.calls('dnf').at(-1)).toBe('versionlock --disablerepo=* add postgresql17');
});

test("lists the repository's versions, and reports a fallback to cached metadata", async () => {
  const dnf = (refresh: string) =>
    `case "$*" in *repoid*) echo pgdg ;; *--refresh*) ${refresh} ;; *) echo postgresql17-server-17.6-1 ;; esac`;
  stub.stand('dnf', dnf('echo postgresql17-server-1:17.10-1PGDG.rhel9'));
  expect(await host(node).software.listVersions?.(ctx)).toEqual({ versions: ['17.10'] });
  stub.stand('dnf', dnf('exit 1'));
  expect(await host(node).software.listVersions?.(ctx)).toEqual({
    versions: ['17.6'],
    refreshError: expect.any(String) as unknown,
  });
});
