# Defines `available_rpms NAME...`, which prints the available RPMs as NAME-VERSION, newest first. Only repositories
# that are known to provide the packages are refreshed. If they are unreachable, cached metadata is used, and
# `outdated-metadata` is printed to standard error.
available_rpms() {
  repositories=$(query_rpms '%{repoid}' --cacheonly "$@" | sed '/^$/d' | sort -u | paste -sd , -)
  [ -n "$repositories" ] || repositories=$(query_rpms '%{from_repo}' --cacheonly --installed "$@" | sed '/^$/d;q')
  { query_rpms '%{name}-%{evr}' --refresh "--repo=$repositories" "$@" || { echo outdated-metadata >&2; query_rpms '%{name}-%{evr}' --cacheonly "$@"; }; } | sed '/^$/d' | sort -rVu
}
query_rpms() {
  format=$1; shift
  dnf repoquery -q --disableplugin=versionlock --disableexcludes=main --qf "$format\n" "$@" 2>/dev/null
}
