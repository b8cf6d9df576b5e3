# Detects how a server is run and installed, for discover.ts. Without sudo, it uses only public information.
#
# Arguments, of which only the second is required:
# 1. The process ID.
# 2. The name of the binary.
# 3. A file that the server keeps open, relative to the data directory.
# 4. The data directory.
# 5. A non-empty value if the unit runs a supervisor, such as Patroni.
# 6. The command-line option that sets the data directory.
# 7. The environment variable that sets the data directory.
# 8. A non-empty value to download current package lists.
#
# Prints `KEY VALUE` lines:
# - Process: `running` (each matching PID), `user`, `unit`, `patroni`, `data`, `blind` (the SSH user, if it
#   lacks sudo) and `apart` (the data directory, if its parent is not writable).
# - Linked directory: `link`, and `version` for each installation directory.
# - Package: `package` (Debian) or `rpm`, `installed`, `available` and `bound` (packages tied to its
#   version).
# - Single binary: `file`, `arch`, and `kept` for each cached release.
. ./package/deb-dependents.sh
. ./package/rpm-siblings.sh
. ./package/offered.sh
. ./package/fresh-lists.sh
# Prints the server's command line, its unit's environment, and the readable files that they refer to.
print_settings() {
  tr '\0' '\n' <"/proc/$pid/cmdline"
  systemctl show -p Environment --value "$unit" 2>/dev/null | tr ' ' '\n'
  { systemctl show -p EnvironmentFiles --value "$unit" 2>/dev/null | sed 's/ (.*//'; tr '\0' '\n' <"/proc/$pid/cmdline" | sed 's/^--*config-file=//'; } |
    while read -r file; do case $file in /*/*) [ ! -f "$file" ] || [ ! -r "$file" ] || [ -x "$file" ] || cat "$file" ;; esac; done
}
# `extract_path OPTION VARIABLE` prints the absolute path that either one is set to in the input.
extract_path() {
  awk -v option="$1" -v variable="$2" '
    follows { print; exit }
    $0 ~ "^--?" option "$" { follows = 1; next }
    sub("^(--?" option "=|" option ": *|" variable "=)", "") { gsub(/["'"'"']/, ""); print; exit }
  ' | grep '^/'
}
pid=$1
if [ -z "$pid" ]; then
  for proc in /proc/[0-9]*; do
    [ "$(cat "$proc/comm" 2>/dev/null)" != "$2" ] || { echo "running ${proc#/proc/}"; pid=${proc#/proc/}; }
  done
fi
[ -n "$pid" ] && [ -e "/proc/$pid/cgroup" ] || exit 0
owner=$(stat -c %U "/proc/$pid")
# `as_owner` (shell/sudo.sh) runs a command as `$owner`, and fails if sudo does not permit that.
is_privileged=$(as_owner echo yes 2>/dev/null) || echo "blind $(id -un)"
if [ -n "$is_privileged" ]; then exe=$(as_owner readlink "/proc/$pid/exe"); else exe=$(tr '\0' '\n' <"/proc/$pid/cmdline" | head -n 1); fi
# The kernel appends this suffix if the binary was replaced after the server started.
exe=${exe% (deleted)}
# The command line may name the binary through a symbolic link, which no package owns.
case $exe in /*) exe=$(readlink -m "$exe") ;; esac
# The cgroup line `0::/system.slice/etcd.service` yields `etcd`.
unit=$(sed -n 's/^[^:]*:[^:]*:.*\/\([^/]*\)\.service$/\1/p' "/proc/$pid/cgroup" | tail -n 1)
# If the data directory was not given, derive it from the open files of the server, or else from its settings.
data=$4
[ -n "$data" ] || [ -z "$is_privileged" ] || data=$(as_owner ls -l "/proc/$pid/fd" | sed -n "s|.* -> \(/.*\)/$3\$|\1|p" | head -n 1)
[ -n "$data" ] || [ -z "$6" ] || data=$(print_settings | extract_path "$6" "$7")
echo "user $owner"
# The unit counts only if its main process is the server or an expected supervisor.
main=$(systemctl show -p MainPID --value "$unit" 2>/dev/null)
if [ -n "$unit" ] && { [ "$main" = "$pid" ] || [ -n "$5" ]; }; then echo "unit $unit"; fi
# Report Patroni if it is the main process although no supervisor was expected.
[ -n "$5" ] || ! tr '\0' ' ' <"/proc/${main:-0}/cmdline" 2>/dev/null | grep -q patroni || echo "patroni $unit"
echo "data $data"
# State files normally go into the parent directory. Without sudo, its owner indicates whether it is writable.
[ -z "$data" ] || if [ -n "$is_privileged" ]; then as_owner test -w "$(dirname "$data")"
else [ "$(stat -L -c %U "$(dirname "$data")")" = "$owner" ]; fi || echo "apart $data"
start=''
# `$start` is the executable in the unit's ExecStart, unless that is a supervisor.
[ -z "$unit" ] || [ -n "$5" ] || start=$(systemctl show -p ExecStart --value "$unit" | sed -n 's/^{ path=\([^;]*\) ;.*/\1/p' | head -n 1)
# The unit may start a wrapper such as `/bin/bash -c`, so also check the command line of the process. A
# system directory is never a version link, although /bin is a symbolic link on most distributions.
directory=''
for path in "$start" "${start:+$(tr '\0' '\n' <"/proc/$pid/cmdline" | head -n 1)}"; do
  case ${path%/*} in
    /bin | /sbin | /usr/bin | /usr/sbin | /usr/local/bin | /usr/local/sbin | [!/]*) ;;
    *) [ ! -L "${path%/*}" ] || directory=${path%/*} ;;
  esac
done
# Forget the start command if it is a wrapper instead of the server binary.
[ "${start##*/}" = "$2" ] || [ "$(readlink -f "$start")" = "$exe" ] || start=''
if [ -n "$directory" ]; then
  echo "link $directory"
  target=$(readlink "$directory")
  case $target in /*) ;; *) target=$(dirname "$directory")/$target ;; esac
  for release in "$(dirname "$target")"/*; do [ -L "$release" ] || [ ! -x "$release/$2" ] || echo "version $release"; done
elif command -v dpkg >/dev/null && package=$(dpkg -S "$exe" 2>/dev/null); then
  package=${package%%:*}
  deb_dependents "$package" | sed 's/^/bound /'
  echo "package $package"
  echo "installed $(dpkg-query -W -f '${Version}' "$package")"
  # `fresh_lists` points APT_CONFIG to a temporary download. If that fails, use the host's own lists.
  [ -z "$8" ] || fresh_lists >/dev/null 2>&1 || unset APT_CONFIG
  apt-cache madison "$package" | cut -d '|' -f 2 | tr -d ' ' | sed 's/^/available /'
elif package=$(rpm -qf --qf '%{NAME}\n' "$exe" 2>/dev/null); then
  rpm_siblings "$package" | sed 's/^/bound /'
  echo "rpm $package"
  echo "installed $(rpm -q --qf '%{EVR}' "$package")"
  offered "$package" | sed "s/^$package-/available /"
elif file=${start:-$exe}; [ -x "$file" ] && ! ldd "$file" >/dev/null 2>&1; then
  # A statically linked binary can be replaced on its own.
  echo "file $file"
  echo "arch $(uname -m)"
  for release in "/var/cache/rollgate/$2"-*; do [ ! -x "$release/$2" ] || echo "kept $release"; done
fi
