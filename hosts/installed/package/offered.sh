# Prints what repositories have of these packages, as NAME-VERSION, the newest first. Those that have had one are asked themselves; what
# the machine has heard counts where they do not answer.
offered() {
  from=$(query '%{repoid}' --cacheonly "$@" | sed '/^$/d' | sort -u | paste -sd , -)
  [ -n "$from" ] || from=$(query '%{from_repo}' --cacheonly --installed "$@" | sed '/^$/d;q')
  { query '%{name}-%{evr}' --refresh "--repo=$from" "$@" || query '%{name}-%{evr}' --cacheonly "$@"; } | sed '/^$/d' | sort -rVu
}
query() {
  format=$1; shift
  dnf repoquery -q --disableplugin=versionlock --disableexcludes=main --qf "$format\n" "$@" 2>/dev/null
}
