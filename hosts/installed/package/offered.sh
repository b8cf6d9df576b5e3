# Defines `offered NAME...`, which prints the available RPMs as NAME-VERSION, newest first. Only repositories
# that are known to provide the packages are refreshed. If they are unreachable, cached metadata is used.
offered() {
  from=$(query '%{repoid}' --cacheonly "$@" | sed '/^$/d' | sort -u | paste -sd , -)
  [ -n "$from" ] || from=$(query '%{from_repo}' --cacheonly --installed "$@" | sed '/^$/d;q')
  { query '%{name}-%{evr}' --refresh "--repo=$from" "$@" || query '%{name}-%{evr}' --cacheonly "$@"; } | sed '/^$/d' | sort -rVu
}
query() {
  format=$1; shift
  dnf repoquery -q --disableplugin=versionlock --disableexcludes=main --qf "$format\n" "$@" 2>/dev/null
}
