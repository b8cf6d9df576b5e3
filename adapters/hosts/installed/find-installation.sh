# Detects how a server's binary was installed and which other versions are available, for `rollgate discover`.
# Prints `KEY VALUE` lines for the first match: a symbolic link to a version directory, a Debian package, an RPM,
# or a standalone binary. `$exec_start` is the executable in the systemd unit, and can be empty.
binary_name=$1 executable=$2 exec_start=$3 argv0=$4 refresh_package_lists=$5 is_self_contained=$6 tool_prefix=$7
. ./package/deb-dependents.sh
. ./package/rpm-siblings.sh
. ./package/offered.sh
. ./package/fresh-lists.sh

# A system directory is never a version link, although /bin is a symbolic link on most distributions.
is_own_link() {
  case $1 in /usr | /usr/local | /bin | /sbin | /usr/bin | /usr/sbin | /usr/local/bin | /usr/local/sbin | [!/]*) false ;; *) [ -L "$1" ] ;; esac
}

# The name of the target must be a version. A link to /usr/lib/postgresql/16/bin merely abbreviates a package's path.
is_version_link() { is_own_link "$1" && readlink "$1" | grep -q '[0-9]\.[0-9][^/]*/*$'; }

# Checks for a path such as /opt/redis/bin/redis-server or /opt/redis/src/redis-server, where /opt/redis links to a
# version directory. Sets `prefix` to the link and `subdirectory` to the rest of the binary's directory.
is_below_version_link() {
  prefix=${1%/*/*} subdirectory=${1%/*}
  subdirectory=${subdirectory##*/}/
  case ${1##*/} in "$binary_name" | "$binary_name "*) is_version_link "$prefix" ;; *) false ;; esac
}

describe_link() {
  link=$1 target=$(readlink "$1") binary_path=${2:-}$binary_name
  echo "version-link $link"
  case $target in /*) ;; *) target=$(dirname "$link")/$target ;; esac
  for sibling in "$(dirname "$target")"/*; do if [ ! -L "$sibling" ] && [ -x "$sibling/$binary_path" ]; then echo "version-dir $sibling"; fi; done
}

describe_deb() {
  package=$1
  printf '%s\n' "deb $package" "installed $(dpkg-query -W -f '${Version}' "$package")"
  deb_dependents "$package" | sed 's/^/same-version-package /'
  # `fresh_lists` points APT_CONFIG to a temporary download. If that fails, use the host's own lists.
  if [ "$refresh_package_lists" = true ]; then fresh_lists >/dev/null 2>&1 || unset APT_CONFIG; fi
  apt-cache madison "$package" | cut -d '|' -f 2 | tr -d ' ' | sed 's/^/available /'
}

describe_rpm() {
  package=$1
  printf '%s\n' "rpm $package" "installed $(rpm -q --qf '%{EVR}' "$package")"
  rpm_siblings "$package" | sed 's/^/same-version-package /'
  available_rpms "$package" | sed "s/^$package-/available /"
}

describe_standalone() {
  # Prefer the path in the unit, unless that is a wrapper.
  if [ "${exec_start##*/}" = "$binary_name" ] || [ "$(readlink -f "$exec_start")" = "$executable" ]; then binary=$exec_start; else binary=$executable; fi
  # A dynamically linked binary may need other files of its release.
  if [ ! -x "$binary" ] || { [ "$is_self_contained" = false ] && ldd "$binary" >/dev/null 2>&1; }; then return 0; fi
  printf '%s\n' "standalone-binary $binary" "arch $(uname -m)"
  for release in "/var/cache/rollgate/$binary_name"-*; do if [ -x "$release/$binary_name" ]; then echo "release-dir $release"; fi; done
  directory=${binary%/*}
  # A link within the directory, such as redis-sentinel, follows its target.
  for tool in ${tool_prefix:+"$directory/$tool_prefix"*}; do
    if [ -f "$tool" ] && [ -x "$tool" ] && ! readlink "$tool" | grep -qv /; then echo "tool ${tool##*/}"; fi
  done
  # Releases are often unpacked next to the installation, such as /opt/redis-7.4.7 next to /opt/redis.
  case $directory in */bin | */src) prefix=${directory%/*} ;; *) prefix=$directory ;; esac
  for release in "${prefix%/*}"/*[0-9].[0-9]*/bin "${prefix%/*}"/*[0-9].[0-9]*/src "${prefix%/*}"/*[0-9].[0-9]*; do
    if [ "$release" != "$directory" ] && [ -x "$release/$binary_name" ]; then echo "release-dir $release"; fi
  done
}

# The unit may start a wrapper such as `/bin/bash -c`, so check the command line of the process first.
if [ -n "$exec_start" ] && is_version_link "${argv0%/*}"; then describe_link "${argv0%/*}"
elif is_version_link "${exec_start%/*}"; then describe_link "${exec_start%/*}"
elif match=$(dpkg -S "$executable" 2>/dev/null); then describe_deb "${match%%:*}"
elif match=$(rpm -qf --qf '%{NAME}\n' "$executable" 2>/dev/null); then describe_rpm "$match"
elif is_below_version_link "$exec_start" || is_below_version_link "$argv0"; then describe_link "$prefix" "$subdirectory"
else describe_standalone; fi
