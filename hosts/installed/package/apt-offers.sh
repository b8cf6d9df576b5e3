# What the machine has of the package `$1`: what needs exactly its version, what is installed, what its repositories offer, with `$2`
# by lists that are fetched now, and what was kept or put there by hand.
. ./bound-to.sh
. ./fresh-lists.sh
bound_to "$1" | sed 's/^/bound /'
dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^installed /offered /p'
[ -z "$2" ] || fresh_lists || exit
apt-cache madison "$1" | cut -d '|' -f 2 | tr -d ' ' | sed 's/^/offered /'
for each in "/var/cache/rollgate/$1="*; do [ ! -d "$each" ] || echo "offered ${each##*=}"; done
