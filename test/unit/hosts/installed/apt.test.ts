import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ArtifactSpec, EffectContext, LaunchSpec, NodeSpec } from '../../../../core/index.js';
import { installRepack, repackCommands } from '../../../../adapters/hosts/installed/access.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { permitOnly } from '../../../support/machines/permit-only.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
  token: 1,
};
const launch: LaunchSpec = { executable: 'postgres', args: [], env: {}, stopSignal: 'SIGINT' };
const artifact = (...names: string[]): ArtifactSpec => ({
  packages: Object.fromEntries(names.map((name) => [name, '17.10-1.pgdg12+1'])),
});

/**
 * A fake `dpkg-query` that responds by query format. It reports the contents of the `version` file as
 * installed, along with a package that depends on exactly that version.
 */
const dpkgQuery = `
version=$(cat "$desk/version")
case $3 in
  *Depends*) printf 'installed %s libc6 (>= 2), postgresql-17 (= %s)\\n' plperl-17 "$version" other-17 9
    echo "deinstall gone-17 , postgresql-17 (= 9)" ;;
  *Package*) shift 3; for name; do echo "installed $name=$version"; done ;;
  *) echo "installed $version" ;;
esac`;

let stub: StubHost;
let node: NodeSpec;
const host = createInstalledHost();
beforeEach(() => {
  stub = createStubHost();
  stub.write('version', '17.5-1.pgdg12+1');
  stub.stand('dpkg-query', dpkgQuery);
  stub.stand('systemctl', 'echo 0');
  stub.stand(
    'apt-cache',
    // Short versions are padded.
    `if [ "$1" = madison ]; then echo "$2 |   $(cat "$desk/version") | file:/x"; else echo 'SHA256: abc'; fi`,
  );
  node = installedNode(stub, 'home', 'db');
});
afterEach(() => stub.remove());

test('R-HOST-3: installs packages even after an interrupted dpkg run', async () => {
  stub.stand('dpkg', 'touch "$desk/repaired"');
  stub.stand(
    'apt-get',
    `[ -e "$desk/repaired" ] || { echo "E: dpkg was interrupted, you must manually run 'dpkg --configure -a'" >&2; exit 100; }
     printf 17.10-1.pgdg12+1 >"$desk/version"`,
  );
  expect(await host(node).software.installedVersion(ctx)).toBe('17.5');
  await host(node).software.install('17.10', artifact('postgresql-17', 'plperl-17'), launch, ctx);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.10');
  expect(stub.calls('dpkg')).toEqual(['--configure -a --force-confold']);
  expect(stub.calls('apt-get')).toHaveLength(2);
});

test("R-HOST-3: includes apt's output in an installation error", async () => {
  stub.stand('apt-get', 'echo "E: no space left" >&2; exit 100');
  await expect(
    host(node).software.install('17.10', artifact('postgresql-17'), launch, ctx),
  ).rejects.toMatchObject({
    code: 'HOST_INSTALL_FAILED',
    message: expect.stringContaining('E: no space left') as unknown,
  });
  expect(stub.calls('apt-get')).toHaveLength(1);
});

/**
 * A fake `apt-get`. Like the real one, it knows the installed version but cannot download it once the
 * repository drops it.
 */
const aptGet = `
for last; do :; done
if [ "$last" = dpkg-repack ]; then
  [ -e "$desk/offers-repack" ] && { [ -n "$APT_CONFIG" ] || [ -e "$desk/updated" ]; } || { echo 'E: Unable to locate package dpkg-repack' >&2; exit 100; }
  case $* in *' -s '*) ;; *) printf '#!/bin/sh\\ntouch "$desk/kept"\\n' >"$desk/bin/dpkg-repack"; chmod +x "$desk/bin/dpkg-repack" ;; esac
  exit
fi
wanted=\${last#*=} installed=$(cat "$desk/version")
case "$* $APT_CONFIG" in
  update*) [ -n "$APT_CONFIG" ] || { cp "$desk/repository" "$desk/lists"; touch "$desk/updated"; }; exit ;;
  download*) touch "$desk/kept"; exit ;;
  *rollgate*conf | *' /tmp/'*) known=repository ;;
  *) known=lists ;;
esac
case " $(cat "$desk/$known") $installed " in *" $wanted "*) ;; *) echo "E: Version '$wanted' was not found" >&2; exit 100 ;; esac
case $* in
  *--print-uris*) grep -qF "$wanted" "$desk/$known" ||
    { echo 'Reinstallation of postgresql-17 is not possible, it cannot be downloaded.'; exit; }
    [ -e "$desk/fetched" ] || echo "'http://x/postgresql-17_$wanted.deb' x.deb" ;;
  *--download-only*) touch "$desk/fetched" ;;
  *) printf %s "$wanted" >"$desk/version" ;;
esac`;
const aptCache = `
case $1 in madison) ;; *) echo 'SHA256: abc'; exit ;; esac
for each in $(cat "$desk/$([ -n "$APT_CONFIG" ] && echo repository || echo lists)"); do echo "$2 | $each | http://x"; done`;

/** Sets the versions in the repository and in apt's cached package lists. Version 17.5 is installed. */
function setupApt(repository: string, lists = repository): void {
  stub.login('rollgate', 1000);
  stub.write('repository', repository);
  stub.write('lists', lists);
  stub.stand('apt-get', aptGet);
  stub.stand('apt-cache', aptCache);
  stub.stand('dpkg-query', dpkgQuery.replace(/ {2}\*Depends\*[^]*?;;/, '  *Depends*) ;;'));
  stub.stand('dpkg-deb', 'case $2 in *postgresql-17=17.5-1*) test -e "$desk/kept" ;; *) exit 1 ;; esac');
  stub.stand('mkdir', 'case $* in */var/cache/rollgate/*) ;; *) exec /bin/mkdir "$@" ;; esac');
  const env = 'if [ "$1" = -C ]; then shift 2; fi; exec /usr/bin/env "$@"';
  stub.stand('env', env);
}
const [target, former] = [artifact('postgresql-17'), { packages: { 'postgresql-17': '17.5-1.pgdg12+1' } }];
const keptAt = '/var/cache/rollgate/postgresql-17=17.5-1.pgdg12+1';
const stateOf = async (version: string, declared: ArtifactSpec | undefined) =>
  (await host(node).software.verify(version, declared, ctx)).state;

test('R-HOST-3: repacks installed packages that no repository provides before changing a node', async () => {
  setupApt('17.10-1.pgdg12+1');
  stub.lacks('dpkg-repack');
  expect(await stateOf('17.5', former)).toMatchObject({
    kind: 'missing',
    seen: expect.stringContaining('apt cannot install dpkg-repack') as unknown,
    remedy: expect.stringContaining(keptAt) as unknown,
  });
  stub.stand('dpkg-repack', 'touch "$desk/kept"');
  stub.stand('dpkg', 'printf 17.5-1.pgdg12+1 >"$desk/version"');
  expect(await stateOf('17.5', former)).toMatchObject({ kind: 'ok', fetch: true });
  await host(node).software.fetch?.('17.5', former, ctx);
  expect(stub.calls('mkdir')).toContain(`-p ${keptAt}`);
  expect(stub.calls('env')).toContain(`-C ${keptAt} DPKG_DEB_COMPRESSOR_TYPE=none dpkg-repack postgresql-17`);
  expect(await stateOf('17.5', former)).not.toHaveProperty('fetch');
  await host(node).software.install('17.10', target, launch, ctx);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.10');
  await host(node).software.install('17.5', former, launch, ctx);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.5');
  expect(stub.calls('dpkg')).toEqual([`--force-confold -i -R ${keptAt}`]);
});

test('R-HOST-3: installs dpkg-repack from a repository that recently added it', async () => {
  setupApt('17.10-1.pgdg12+1');
  stub.lacks('dpkg-repack');
  stub.write('offers-repack', '');
  expect(await stateOf('17.5', former)).toMatchObject({ kind: 'ok', fetch: true });
  await host(node).software.fetch?.('17.5', former, ctx);
  expect(stub.calls('env')).toContain(installRepack.slice(1).join(' '));
  expect(await stateOf('17.5', former)).not.toHaveProperty('fetch');
});

test('R-HOST-3: caches the target and current versions once, even with stale package lists', async () => {
  setupApt('17.10-1.pgdg12+1 17.5-1.pgdg12+1', '17.5-1.pgdg12+1');
  for (const [version, declared] of [
    ['17.5', former],
    ['17.10', target],
  ] as const) {
    expect(await stateOf(version, declared)).toMatchObject({ kind: 'ok', fetch: true });
    expect(stub.read('lists')).toBe('17.5-1.pgdg12+1');
    await host(node).software.fetch?.(version, declared, ctx);
    expect(await stateOf(version, declared)).not.toHaveProperty('fetch');
  }
  const calls = stub.calls().length;
  await host(node).software.fetch?.('17.10', target, ctx);
  expect(stub.calls().slice(calls).join()).not.toContain('--download-only');
  expect(stub.calls('env')).toContain(`-C ${keptAt} apt-get download postgresql-17=17.5-1.pgdg12+1`);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.5');
});

test('R-HOST-3: requires dpkg-repack if only stale lists have the rollback version', async () => {
  setupApt('17.10-1.pgdg12+1', '17.5-1.pgdg12+1');
  stub.lacks('dpkg-repack');
  expect(await stateOf('17.5', former)).toMatchObject({
    kind: 'missing',
    seen: expect.stringMatching(/no longer provide .*postgresql-17=17\.5-1/) as unknown,
  });
  stub.stand('dpkg-repack');
  expect(await stateOf('17.5', former)).toMatchObject({ kind: 'ok', fetch: true });
});

test('R-HOST-3: downloads a rollback version that is missing only from stale lists', async () => {
  setupApt('17.10-1.pgdg12+1 17.5-1.pgdg12+1', '');
  stub.lacks('dpkg-repack');
  expect(await stateOf('17.5', former)).toMatchObject({ kind: 'ok', fetch: true });
  await host(node).software.fetch?.('17.5', former, ctx);
  expect(stub.calls('env')).toContain(`-C ${keptAt} apt-get download postgresql-17=17.5-1.pgdg12+1`);
  expect(await stateOf('17.5', former)).not.toHaveProperty('fetch');
});

test('R-HOST-3: reports packages that cannot be downloaded', async () => {
  setupApt('17.10-1.pgdg12+1 17.5-1.pgdg12+1');
  stub.stand('apt-get', `case $* in *--download-only*) echo 'E: 503' >&2; exit 100 ;; esac\n${aptGet}`);
  await expect(host(node).software.fetch?.('17.10', target, ctx)).rejects.toMatchObject({
    code: 'HOST_INSTALL_FAILED',
    message: expect.stringContaining('E: 503') as unknown,
  });
  stub.stand('sudo', 'exit 1');
  expect(await stateOf('17.10', target)).toMatchObject({
    kind: 'missing',
    seen: expect.stringContaining('must be downloaded') as unknown,
  });
});

test('R-HOST-2: preserves package holds', async () => {
  stub.login('rollgate', 1000);
  stub.stand('apt-mark', 'if [ "$1" = showhold ]; then cat "$desk/held"; else echo "$2" >>"$desk/held"; fi');
  stub.stand('apt-get', 'printf 17.10-1.pgdg12+1 >"$desk/version"; : >"$desk/held"');
  stub.write('held', 'postgresql-17\n');
  const artifacts = { '17.10': artifact('postgresql-17', 'plperl-17') };
  await host(node).software.install('17.10', artifacts['17.10'], launch, ctx);
  expect(stub.read('held')).toBe('postgresql-17\n');

  const found = async () =>
    (await host(node).lifecycle.preflight?.(launch, artifacts, ctx))?.filter(
      (o) => o.acceptAs === 'hold-lost',
    );
  expect(await found()).toEqual([]);
  const sudo = stub.read('bin/sudo');
  stub.stand(
    'sudo',
    `case "$*" in *"-l apt-mark hold"*) exit 1 ;; esac; ${sudo.split('\n').slice(2).join('\n')}`,
  );
  expect(await found()).toMatchObject([
    {
      code: 'HOST_RIGHTS',
      message: expect.stringMatching(/hold on postgresql-17 .*apt-mark hold/) as unknown,
    },
  ]);
  stub.write('held', 'other\n');
  expect(await found()).toEqual([]);
});

test("R-PLAN-2: resolves an undeclared version from the host's repositories", async () => {
  setupApt('17.10-1.pgdg12+1', '17.5-1.pgdg12+1');
  stub.stand('dpkg-query', dpkgQuery);
  stub.stand('dpkg-repack');
  const packages = Object.fromEntries(
    ['postgresql-17', 'plperl-17', 'other-17'].map((name) => [name, '17.10-1.pgdg12+1']),
  );
  expect(await stateOf('17.10', undefined)).toMatchObject({ kind: 'ok', packages });
  expect(await stateOf('17.5', undefined)).toMatchObject({ kind: 'ok' });
  expect(await stateOf('17.11', undefined)).toMatchObject({
    kind: 'missing',
    seen: expect.stringMatching(/no repository .* postgresql-17 17\.11/) as unknown,
  });
  const sudo = stub.read('bin/sudo').split('\n').slice(2).join('\n');
  stub.stand('sudo', `case "$*" in *"-l "*DPkg::Lock::Timeout=300*) exit 1 ;; esac; ${sudo}`);
  stub.write('lists', '17.10-1.pgdg12+1');
  stub.write('fetched', '');
  expect(await stateOf('17.10', undefined)).toMatchObject({
    kind: 'undeclared',
    remedy: expect.stringContaining(
      "'17.10': { packages: { postgresql-17: '17.10-1.pgdg12+1', plperl-17: '17.10-1.pgdg12+1', other-17: '17.10-1.pgdg12+1' } }",
    ) as unknown,
  });
});

test.each([
  [
    'accepts a complete set of packages',
    ['postgresql-17', 'plperl-17', 'other-17'],
    "'file:/repo/x.deb' x.deb",
    'ok',
  ],
  ['reports an omitted dependent package', ['postgresql-17', 'plperl-17'], '', 'other-17 must be upgraded'],
  [
    'reports insufficient disk space',
    ['postgresql-17', 'plperl-17', 'other-17'],
    '"; echo "size 99999999999',
    '99999999999 kB',
  ],
  [
    'reports packages that apt cannot install',
    ['postgresql-17', 'plperl-17', 'other-17'],
    '"; exit 100; "',
    'apt cannot install other-17=',
  ],
])('R-PLAN-2: %s', async (_what, names, uris, said) => {
  stub.stand('apt-get', `echo "${uris}"`);
  const { state } = await host(node).software.verify('17.10', artifact(...names), ctx);
  expect(JSON.stringify(state)).toContain(said);
});

test('R-HOST-4: the sudo rules of 0.1.0 permit installing dpkg-repack, unless needrestart would restart services', async () => {
  setupApt('17.10-1.pgdg12+1');
  stub.lacks('dpkg-repack');
  stub.write('offers-repack', '');
  const legacy = 'apt-get install -y --no-install-recommends dpkg-repack';
  const repack = repackCommands({ packages: { 'postgresql-17': '17.5-1.pgdg12+1' } });
  permitOnly(stub, [legacy, 'apt-get update', ...repack.map((command) => command.join(' '))]);
  stub.stand('apt-config', 'echo DPkg::Post-Invoke:: /usr/lib/needrestart/apt-pinvoke');
  expect(await stateOf('17.5', former)).toMatchObject({
    seen: expect.stringContaining('NEEDRESTART_SUSPEND') as unknown,
  });
  stub.stand('apt-config');
  await host(node).software.fetch?.('17.5', former, ctx);
  expect(stub.calls()).toContain(legacy);
});

test("lists the repository's versions without updating the host's outdated lists", async () => {
  setupApt('1:17.10-1.pgdg12+1', '17.6-1.pgdg12+1');
  expect(await host(node).software.listVersions?.(ctx)).toEqual({ versions: ['17.5', '17.10'] });
  expect(stub.read('lists')).toBe('17.6-1.pgdg12+1');
});

test.each([0, 100])('reports an unreachable repository if apt-get update exits with %i', async (code) => {
  setupApt('', '17.6-1.pgdg12+1');
  stub.stand('apt-get', `echo 'W: Failed to fetch http://x/InRelease' >&2; exit ${code}`);
  const listing = await host(node).software.listVersions?.(ctx);
  expect(listing?.versions).toContain('17.6');
  expect(listing?.refreshError).toContain('http://x/InRelease');
});
