#!/usr/bin/env bash
# Usage: with-machines.sh N COMMAND | --check
# Runs COMMAND (a test, demo or benchmark) with N test machines: Debian containers with systemd, sshd, apt
# and PostgreSQL 17.5. Their apt repository also has 14, 17.10 and 18. Patroni, HAProxy and PgBouncer are
# installed but not started.
#
# The script requires Linux and root, and installs missing Debian packages on this host. It exits with 69 if
# the host cannot run containers, which is all that --check tests. Other setup errors are ordinary failures.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export LAB=${LAB:-$HOME/.cache/rollgate/machines}

cannot() { echo "machines cannot run here: $*" >&2; exit 69; }
[ "$(uname -s)" = Linux ] || cannot 'they are containers of systemd-nspawn, which needs Linux; use a Linux VM'
[ "$(id -u)" = 0 ] || cannot 'root is needed (network bridge, mounts); run it with sudo'
unshare --mount --net --pid --fork true 2>/dev/null || cannot 'namespaces for mounts, network and processes are not permitted'
[ "${1:-}" != --check ] || exit 0

fail() { echo "could not prepare the test machines: $*" >&2; exit 1; }
missing=
for need in systemd-nspawn:systemd-container mmdebstrap:mmdebstrap nft:nftables psql:postgresql-client dpkg-scanpackages:dpkg-dev pip3:python3-pip ssh:openssh-client; do
  command -v "${need%%:*}" >/dev/null || missing+=" ${need#*:}"
done
# The RPM tests need these tools, which cannot be installed later from the isolated test network.
for need in dnf dnf-plugins-core rpm createrepo-c; do
  ! command -v dpkg-query >/dev/null || dpkg-query -W -f '${Status}' "$need" 2>/dev/null | grep -q 'ok installed' || missing+=" $need"
done
if [ -n "$missing" ]; then
  command -v apt-get >/dev/null || fail "these Debian packages are missing:$missing"
  echo "installing Debian's packages for test machines:$missing" >&2
  { apt-get update && apt-get install -y --no-install-recommends $missing; } >&2 || fail "apt-get could not install$missing"
fi

mkdir -p "$LAB/repo"
programs=$(node "$here/../../dist/lab/machines/programs.js")
debs=()
while read -r system version artifact; do
  if [ "$system" = etcd ]; then
    release_dir=$LAB/repo/etcd-v$version-linux
    [ -e "$release_dir" ] || { cp -r "$artifact" "$release_dir.partial" && mv "$release_dir.partial" "$release_dir"; }
    [ -e "$LAB/repo/etcd-server_$version-1.deb" ] || "$here/mkdeb-etcd.sh" "$artifact" "$version" "$LAB/repo"
    continue
  fi
  deb=$LAB/repo/postgresql-${version%%.*}_$version-1.lab12+2.deb
  [ -e "$deb" ] || "$here/mkdeb.sh" "$artifact" "$version" "$LAB/repo"
  debs+=("$deb")
done <<<"$programs"
"$here/mkdeb-patroni.sh" "$LAB/repo" >&2 || fail 'the Patroni package could not be built (it needs PyPI)'
# The test machines cannot reach Debian's mirrors, so download these packages in advance.
ls "$LAB"/repo/dpkg-repack_*.deb >/dev/null 2>&1 || (cd "$LAB/repo" && apt-get download -q libdpkg-perl dpkg-repack) >&2 ||
  fail 'apt-get could not download dpkg-repack'
ls "$LAB"/repo/zstd_*.deb >/dev/null 2>&1 || (cd "$LAB/repo" && apt-get download -q libpopt0 rsync zstd) >&2 ||
  fail 'apt-get could not download rsync and zstd'
[ -e "$LAB/repo/redis/Packages" ] || "$here/mkdeb-redis.sh" "$LAB/repo/redis" >&2 || fail 'the Redis packages could not be built'
ls "$LAB"/repo/current/postgresql-19_*.deb >/dev/null 2>&1 || "$here/mkdeb-current.sh" "$LAB/repo/current" >&2 || fail 'the current PostgreSQL packages could not be built'
# Debian 12's pgBackRest does not support PostgreSQL 18.
[ -e "$LAB/repo/pgbackrest" ] || { rm -rf "$LAB/pgbackrest.partial" &&
  "$here/../debian-root.sh" "$LAB/pgbackrest.partial" /srv/repo/pgbackrest sid pgbackrest && mv "$LAB/pgbackrest.partial" "$LAB/repo/pgbackrest"; } >&2 ||
  fail 'pgBackRest could not be downloaded'
# Debian builds repmgr only for its own PostgreSQL version.
[ -d "$LAB/repmgr" ] || (mkdir -p "$LAB/repmgr.partial" && cd "$LAB/repmgr.partial" &&
  apt-get download -q postgresql-15 postgresql-client-15 postgresql-15-repmgr libicu72 libxml2 && mv "$PWD" "$LAB/repmgr") >&2 ||
  fail 'apt-get could not download repmgr'
python=$(printf ',python3-%s' cdiff click dateutil pkg-resources prettytable psutil urllib3 yaml psycopg2 etcd)
# Node.js needs libatomic1 on a host that runs rollgate.
export PACKAGES=postgresql-common,haproxy,pgbouncer,socat,nftables,libatomic1$python IDLE='haproxy pgbouncer patroni'
DEBS="${debs[0]} $(ls "$LAB"/repo/patroni_*.deb)"; export DEBS
if ! "$here/lab.sh" built; then
  echo 'Building the test machine image (first run only, 2 to 4 minutes)' >&2
  "$here/lab.sh" base >"$LAB/base.log" 2>&1 || { tail -20 "$LAB/base.log" >&2; fail 'the image could not be built'; }
fi
# Only the image's own package list shows which dependencies of dnf it lacks.
[ -d "$LAB/repo/dnf" ] || { mkdir -p "$LAB/dnf.partial/partial" &&
  apt-get install -qdy --no-install-recommends -o Dir::State::status="$LAB/base/var/lib/dpkg/status" -o Dir::Cache::archives="$LAB/dnf.partial" dnf rpm &&
  mv "$LAB/dnf.partial" "$LAB/repo/dnf"; } >&2 || fail 'apt-get could not download dnf'
exec "$here/lab.sh" run "$@"
