import { execFileSync } from 'node:child_process';
import { createReadStream, existsSync, mkdirSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { StubHost } from './stub-host.js';

/* Simulates a Red Hat host by running the real dnf and rpm on a temporary root directory. */

/**
 * An RPM spec with the dependencies and restart scriptlet of the upstream packages:
 * https://yum.postgresql.org
 */
const spec = `
%define major %(echo %{exact} | cut -d . -f 1)
Name: postgresql%{major}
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
mkdir -p %{buildroot}/usr/pgsql-%{major}/bin
for one in psql libpq postgres contrib; do echo %{version} >%{buildroot}/usr/pgsql-%{major}/bin/$one; done
mkdir -p %{buildroot}/etc/pam.d && touch %{buildroot}/etc/pam.d/%{name}
install -D /dev/null %{buildroot}/usr/pgsql-%{major}/share/extension/hstore.control
%postun server -p <lua>
io.open("/restarted", "a"):write("postgresql-17\\n")
while io.open("/busy") do posix.sleep(1) end
%files
/usr/pgsql-%{major}/bin/psql
%files libs
/usr/pgsql-%{major}/bin/libpq
%files server
/usr/pgsql-%{major}/bin/postgres
%config(noreplace) /etc/pam.d/%{name}
%files contrib
/usr/pgsql-%{major}/bin/contrib
/usr/pgsql-%{major}/share/extension/hstore.control
`;

export interface RedHat {
  /** The installation root inside the stub host's directory. */
  readonly root: string;
  /** Whether the repository is reachable. */
  online: boolean;
  /** Switches the repository to a `file://` URL, as with a mounted mirror. */
  mount(): void;
  /** Removes a version from the repository. */
  drop(version: string): void;
  /** Publishes a version that requires a library which is not installed, and that library. */
  publishWithDependency(version: string, library: string): void;
  close(): void;
}

/**
 * Returns a stub for rpmrebuild, which Debian lacks and which would look for files outside `root`. The stub
 * repackages installed files with rpmbuild and, unlike the real tool, omits scriptlets.
 */
export const rpmrebuildStub = (root: string): string => `
for word; do case $word in --directory=*) into=\${word#*=} ;; esac; name=$word; done
{
  rpm -q --qf 'Name: %{NAME}\\nVersion: %{VERSION}\\nRelease: %{RELEASE}\\nSummary: %{SUMMARY}\\nLicense: %{LICENSE}\\n' "$name"
  rpm -q --qf '[Requires: %{REQUIRENAME} %{REQUIREFLAGS:depflags} %{REQUIREVERSION}\\n]' "$name" | grep -v 'rpmlib(\\|config('
  echo %description; echo %install
  rpm -ql "$name" | sed 's|.*|install -D ${root}& %{buildroot}&|'
  echo %files; rpm -ql "$name"
} >"$desk/remade.spec"
exec rpmbuild -bb --quiet -D "_topdir $desk/build" -D "_rpmdir ${root}$into" -D 'debug_package %{nil}' "$desk/remade.spec"`;

/** Sets up dnf and rpm on the stub host, with a repository that offers these versions of PostgreSQL 17. */
export async function createRedHat(stubHost: StubHost, versions: readonly string[]): Promise<RedHat> {
  const [root, repository] = ['red-hat', 'repository'].map((name) => join(stubHost.directory, name)) as [
    string,
    string,
  ];
  for (const path of [root, repository]) mkdirSync(path);
  const run = (program: string, ...args: string[]): void => {
    execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  };
  const source = stubHost.write('postgresql17.spec', spec);
  const build = (file: string, ...macros: string[]): void => {
    const all = [`_topdir ${stubHost.directory}/build`, `_rpmdir ${repository}`, ...macros];
    run('rpmbuild', '-bb', '--quiet', ...all.flatMap((macro) => ['-D', macro]), file);
  };
  for (const version of versions) build(source, `exact ${version}`);
  run('createrepo_c', '-q', repository);

  const setRepositoryUrl = (baseurl: string): void => {
    const text = `[pgdg17]\nname=pgdg17\nbaseurl=${baseurl}\ngpgcheck=0\n`;
    stubHost.write('red-hat/etc/yum.repos.d/pgdg.repo', text);
  };
  const redHat: RedHat = {
    root,
    online: true,
    mount: () => setRepositoryUrl(`file://${repository}`),
    drop(version) {
      run('find', repository, '-name', `*-${version}-*.rpm`, '-delete');
      run('createrepo_c', '-q', repository);
    },
    publishWithDependency(version, library) {
      const text = `Name: ${library}\nVersion: 3.5\nRelease: 1\nSummary: For tests\nLicense: none\n%description\n%files\n`;
      build(stubHost.write('library.spec', text));
      build(source, `exact ${version}`, `needs ${library}`);
      run('createrepo_c', '-q', repository);
    },
    close: () => void server.close(),
  };
  const server: Server = createServer((request, response) => {
    const file = join(repository, request.url ?? '');
    if (redHat.online && existsSync(file)) createReadStream(file).pipe(response);
    else response.writeHead(404).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;

  stubHost.write('home/.rpmmacros', '%_dbpath /var/lib/rpm\n');
  const settings = stubHost.write('red-hat/etc/dnf/dnf.conf', '[main]\nreposdir=/etc/yum.repos.d\n');
  setRepositoryUrl(`http://127.0.0.1:${port}/`);
  const locks = stubHost.write('red-hat/etc/dnf/plugins/versionlock.list', '');
  stubHost.write('red-hat/etc/dnf/plugins/versionlock.conf', `[main]\nenabled = 1\nlocklist = ${locks}\n`);
  const dnfOptions = `--installroot=${root} --releasever=9 --config=${settings} --setopt=pluginconfpath=${root}/etc/dnf/plugins`;
  stubHost.stand('rpm', `echo $$ >"$desk/rpm.pid"; exec /usr/bin/rpm --root ${root} "$@"`);
  // Redirect the package cache into the installation root.
  for (const [name, options] of Object.entries({ dnf: dnfOptions, find: '', mkdir: '' }))
    stubHost.stand(
      name,
      `for word; do case $word in /var/cache*) word=${root}$word ;; --downloaddir=*) word=--downloaddir=${root}\${word#*=} ;; esac; set -- "$@" "$word"; shift; done; exec /usr/bin/${name} ${options} "$@"`,
    );
  // rollgate reads the path of the version lock list with sed.
  stubHost.stand('sed', `case "$*" in */versionlock.conf) echo ${locks} ;; *) exec /bin/sed "$@" ;; esac`);
  return redHat;
}
