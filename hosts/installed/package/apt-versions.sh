# Lists the versions of the package `$1` for apt.ts. If `$2` is non-empty, current package lists are
# downloaded.
# Prints `offered VERSION` for each installed, downloadable or cached version, and `bound NAME` for each
# installed package that requires the exact version of `$1`.
. ./deb-dependents.sh
. ./fresh-lists.sh
deb_dependents "$1" | sed 's/^/bound /'
dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^installed /offered /p'
[ -z "$2" ] || fresh_lists || exit
apt-cache madison "$1" | cut -d '|' -f 2 | tr -d ' ' | sed 's/^/offered /'
for each in "/var/cache/rollgate/$1="*; do [ ! -d "$each" ] || echo "offered ${each##*=}"; done
