import { execFileSync } from 'node:child_process';
import { createReadStream, existsSync, mkdirSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Desk } from './desk.js';

/** As PostgreSQL's own packages for Red Hat belong together, and restart their service: https://yum.postgresql.org */
const spec = `
Name: postgresql17
Version: %{exact}
Release: 1PGDG.rhel9
Summary: For tests
License: none
%define debug_package %{nil}
%define _build_id_links none
%description
%package libs
Summary: For tests
%description libs
%package server
Summary: For tests
Requires: %{name}%{?_isa} = %{version}-%{release}, %{name}-libs%{?_isa} = %{version}-%{release}
%description server
%package contrib
Summary: For tests
Requires: %{name}-server%{?_isa} = %{version}-%{release}
%{?needs:Requires: %{needs}}
%description contrib
%install
mkdir -p %{buildroot}/usr/pgsql-17/bin
for one in psql libpq postgres contrib; do echo %{version} >%{buildroot}/usr/pgsql-17/bin/$one; done
mkdir -p %{buildroot}/etc/pam.d && touch %{buildroot}/etc/pam.d/postgresql17
%postun server -p <lua>
io.open("/restarted", "a"):write("postgresql-17\\n")
while io.open("/busy") do posix.sleep(1) end
%files
/usr/pgsql-17/bin/psql
%files libs
/usr/pgsql-17/bin/libpq
%files server
/usr/pgsql-17/bin/postgres
%config(noreplace) /etc/pam.d/postgresql17
%files contrib
/usr/pgsql-17/bin/contrib
`;

export interface RedHat {
  /** Where its own files lie on the desk. */
  readonly root: string;
  /** Whether its repository answers. */
  online: boolean;
  /** Its repository is a directory of its own from now on, as where a mirror is mounted. */
  mount(): void;
  /** Its repository has this version no more. */
  drop(version: string): void;
  /** Publishes a version that requires a library which is not installed, and that library. */
  publishWithDependency(version: string, library: string): void;
  close(): void;
}

/**
 * For rpmrebuild, which Debian has not, and which would look for the files outside the tree: packages of what is installed there, by the
 * real rpmbuild. Unlike the real ones they have no scripts.
 */
export const remaker = (root: string): string => `
for word; do case $word in --directory=*) into=\${word#*=} ;; esac; name=$word; done
{
  rpm -q --qf 'Name: %{NAME}\\nVersion: %{VERSION}\\nRelease: %{RELEASE}\\nSummary: %{SUMMARY}\\nLicense: %{LICENSE}\\n' "$name"
  rpm -q --qf '[Requires: %{REQUIRENAME} %{REQUIREFLAGS:depflags} %{REQUIREVERSION}\\n]' "$name" | grep -v 'rpmlib(\\|config('
  echo %description; echo %install
  rpm -ql "$name" | sed 's|.*|install -D ${root}& %{buildroot}&|'
  echo %files; rpm -ql "$name"
} >"$desk/remade.spec"
exec rpmbuild -bb --quiet -D "_topdir $desk/build" -D "_rpmdir ${root}$into" -D 'debug_package %{nil}' "$desk/remade.spec"`;

/** Has the dnf and rpm of this machine work on a tree of their own, whose repository has these versions of PostgreSQL 17. */
export async function createRedHat(desk: Desk, versions: readonly string[]): Promise<RedHat> {
  const [root, repository] = ['red-hat', 'repository'].map((name) => join(desk.directory, name)) as [
    string,
    string,
  ];
  for (const path of [root, repository]) mkdirSync(path);
  const run = (program: string, ...args: string[]): void => {
    execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  };
  const source = desk.write('postgresql17.spec', spec);
  const build = (file: string, ...macros: string[]): void => {
    const all = [`_topdir ${desk.directory}/build`, `_rpmdir ${repository}`, ...macros];
    run('rpmbuild', '-bb', '--quiet', ...all.flatMap((one) => ['-D', one]), file);
  };
  for (const version of versions) build(source, `exact ${version}`);
  run('createrepo_c', '-q', repository);

  const knows = (baseurl: string): void => {
    const text = `[pgdg17]\nname=pgdg17\nbaseurl=${baseurl}\ngpgcheck=0\n`;
    desk.write('red-hat/etc/yum.repos.d/pgdg.repo', text);
  };
  const found: RedHat = {
    root,
    online: true,
    mount: () => knows(`file://${repository}`),
    drop(version) {
      run('find', repository, '-name', `*-${version}-*.rpm`, '-delete');
      run('createrepo_c', '-q', repository);
    },
    publishWithDependency(version, library) {
      const text = `Name: ${library}\nVersion: 3.5\nRelease: 1\nSummary: For tests\nLicense: none\n%description\n%files\n`;
      build(desk.write('library.spec', text));
      build(source, `exact ${version}`, `needs ${library}`);
      run('createrepo_c', '-q', repository);
    },
    close: () => void server.close(),
  };
  const server: Server = createServer((request, response) => {
    const file = join(repository, request.url ?? '');
    if (found.online && existsSync(file)) createReadStream(file).pipe(response);
    else response.writeHead(404).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;

  desk.write('home/.rpmmacros', '%_dbpath /var/lib/rpm\n');
  const settings = desk.write('red-hat/etc/dnf/dnf.conf', '[main]\nreposdir=/etc/yum.repos.d\n');
  knows(`http://127.0.0.1:${port}/`);
  const locks = desk.write('red-hat/etc/dnf/plugins/versionlock.list', '');
  desk.write('red-hat/etc/dnf/plugins/versionlock.conf', `[main]\nenabled = 1\nlocklist = ${locks}\n`);
  const own = `--installroot=${root} --releasever=9 --config=${settings} --setopt=pluginconfpath=${root}/etc/dnf/plugins`;
  desk.stand('rpm', `echo $$ >"$desk/rpm.pid"; exec /usr/bin/rpm --root ${root} "$@"`);
  // What is kept lies on the same tree.
  for (const [name, words] of Object.entries({ dnf: own, find: '', mkdir: '' }))
    desk.stand(
      name,
      `for word; do case $word in /var/cache*) word=${root}$word ;; --downloaddir=*) word=--downloaddir=${root}\${word#*=} ;; esac; set -- "$@" "$word"; shift; done; exec /usr/bin/${name} ${words} "$@"`,
    );
  // Where ours looks for what is locked.
  desk.stand('sed', `case "$*" in */versionlock.conf) echo ${locks} ;; *) exec /bin/sed "$@" ;; esac`);
  return found;
}
