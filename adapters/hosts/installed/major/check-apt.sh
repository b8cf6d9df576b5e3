# Simulates the installation of a new major version, for packages.ts. Read-only.
# Arguments: the server's packages as one list, then the extension packages. Prints `missing NAME` for each
# extension that cannot be installed, `upgrades NAME` for each installed package that would change, `release VERSION`,
# and `creates-cluster` if rollgate cannot prevent a new `main` cluster. Exits with 44 if the server cannot be installed.
# shellcheck disable=SC2086 # The lists are split into words, which contain no spaces.
. ../package/fresh-lists.sh
wanted=$1; shift
simulate() { LC_ALL=C apt-get install -s -y -o APT::Get::Show-User-Simulation-Note=false --no-remove --no-install-recommends "$@"; }
# The installation updates the package lists first, so the host's current lists predict nothing.
fresh_lists >&2
if ! actions=$(simulate $wanted "$@" 2>&1); then
  actions=$(simulate $wanted) || { printf '%s\n' "$actions" | sed '/^Reading /d; /^Building /d' | tail -n 8 >&2; exit 44; }
  for name; do
    if more=$(simulate $wanted "$name"); then wanted="$wanted $name" actions=$more; else echo "missing $name"; fi
  done
fi
printf '%s\n' "$actions" | sed -n 's/^Inst \([^ ]*\) \[.*/upgrades \1/p; s/^Inst postgresql-[0-9]* (\([0-9.]*\)-.*/release \1/p'
defaults=/etc/postgresql-common/createcluster.conf
grep -qs '^ *include_dir.*createcluster\.d' "$defaults" || [ "$(pg_conftool "$defaults" show -bs create_main_cluster)" = off ] || echo creates-cluster
