# How a node is run. `$1` the process or nothing, `$2` its program, `$3` a file below the data directory that it has open, `$4` that
# directory or nothing, `$5` something where the unit runs what has started it, `$6` and `$7` the option and the variable that name the
# directory, `$8` something where repositories are asked for what they have now. Another user's process shows less; then it is asked
# for by sudo, and whoever may not do that is told what everybody sees.
. ./package/bound-to.sh
. ./package/belongs-to.sh
. ./package/offered.sh
. ./package/fresh-lists.sh
# What its command line says, its unit, and the files that these name, as far as everybody may read them.
settings() {
  tr '\0' '\n' <"/proc/$pid/cmdline"
  systemctl show -p Environment --value "$unit" 2>/dev/null | tr ' ' '\n'
  { systemctl show -p EnvironmentFiles --value "$unit" 2>/dev/null | sed 's/ (.*//'; tr '\0' '\n' <"/proc/$pid/cmdline" | sed 's/^--*config-file=//'; } |
    while read -r file; do case $file in /*/*) [ ! -f "$file" ] || [ ! -r "$file" ] || [ -x "$file" ] || cat "$file" ;; esac; done
}
named() {
  awk -v option="$1" -v variable="$2" '
    follows { print; exit }
    $0 ~ "^--?" option "$" { follows = 1; next }
    sub("^(--?" option "=|" option ": *|" variable "=)", "") { gsub(/["'"'"']/, ""); print; exit }
  ' | grep '^/'
}
pid=$1
if [ -z "$pid" ]; then
  for found in /proc/[0-9]*; do
    [ "$(cat "$found/comm" 2>/dev/null)" != "$2" ] || { echo "running ${found#/proc/}"; pid=${found#/proc/}; }
  done
fi
[ -n "$pid" ] && [ -e "/proc/$pid/cgroup" ] || exit 0
owner=$(stat -c %U "/proc/$pid")
sees=$(as_owner echo yes 2>/dev/null) || echo "blind $(id -un)"
if [ -n "$sees" ]; then exe=$(as_owner readlink "/proc/$pid/exe"); else exe=$(tr '\0' '\n' <"/proc/$pid/cmdline" | head -n 1); fi
exe=${exe% (deleted)}
# The command line may name the binary through a symbolic link, which no package owns.
case $exe in /*) exe=$(readlink -m "$exe") ;; esac
unit=$(sed -n 's/^[^:]*:[^:]*:.*\/\([^/]*\)\.service$/\1/p' "/proc/$pid/cgroup" | tail -n 1)
data=$4
[ -n "$data" ] || [ -z "$sees" ] || data=$(as_owner ls -l "/proc/$pid/fd" | sed -n "s|.* -> \(/.*\)/$3\$|\1|p" | head -n 1)
[ -n "$data" ] || [ -z "$6" ] || data=$(settings | named "$6" "$7")
echo "user $owner"
main=$(systemctl show -p MainPID --value "$unit" 2>/dev/null)
if [ -n "$unit" ] && { [ "$main" = "$pid" ] || [ -n "$5" ]; }; then echo "unit $unit"; fi
[ -n "$5" ] || ! tr '\0' ' ' <"/proc/${main:-0}/cmdline" 2>/dev/null | grep -q patroni || echo "patroni $unit"
echo "data $data"
[ -z "$data" ] || if [ -n "$sees" ]; then as_owner test -w "$(dirname "$data")"
else [ "$(stat -L -c %U "$(dirname "$data")")" = "$owner" ]; fi || echo "apart $data"
start=''
[ -z "$unit" ] || [ -n "$5" ] || start=$(systemctl show -p ExecStart --value "$unit" | sed -n 's/^{ path=\([^;]*\) ;.*/\1/p' | head -n 1)
# The unit may start a wrapper such as `/bin/bash -c`, so the command line of the process counts too. A system directory is never a
# version link, although /bin is a symbolic link on most distributions.
directory=''
for path in "$start" "${start:+$(tr '\0' '\n' <"/proc/$pid/cmdline" | head -n 1)}"; do
  case ${path%/*} in
    /bin | /sbin | /usr/bin | /usr/sbin | /usr/local/bin | /usr/local/sbin | [!/]*) ;;
    *) [ ! -L "${path%/*}" ] || directory=${path%/*} ;;
  esac
done
[ "${start##*/}" = "$2" ] || [ "$(readlink -f "$start")" = "$exe" ] || start=''
if [ -n "$directory" ]; then
  echo "link $directory"
  target=$(readlink "$directory")
  case $target in /*) ;; *) target=$(dirname "$directory")/$target ;; esac
  for each in "$(dirname "$target")"/*; do [ -L "$each" ] || [ ! -x "$each/$2" ] || echo "version $each"; done
elif command -v dpkg >/dev/null && package=$(dpkg -S "$exe" 2>/dev/null); then
  package=${package%%:*}
  bound_to "$package" | sed 's/^/bound /'
  echo "package $package"
  echo "installed $(dpkg-query -W -f '${Version}' "$package")"
  [ -z "$8" ] || fresh_lists >/dev/null 2>&1 || unset APT_CONFIG
  apt-cache madison "$package" | cut -d '|' -f 2 | tr -d ' ' | sed 's/^/available /'
elif package=$(rpm -qf --qf '%{NAME}\n' "$exe" 2>/dev/null); then
  belongs_to "$package" | sed 's/^/bound /'
  echo "rpm $package"
  echo "installed $(rpm -q --qf '%{EVR}' "$package")"
  offered "$package" | sed "s/^$package-/available /"
elif file=${start:-$exe}; [ -x "$file" ] && ! ldd "$file" >/dev/null 2>&1; then
  # One that needs no libraries is complete as it is.
  echo "file $file"
  echo "arch $(uname -m)"
  for each in "/var/cache/rollgate/$2"-*; do [ ! -x "$each/$2" ] || echo "kept $each"; done
fi
