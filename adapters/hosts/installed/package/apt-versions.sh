# Lists the versions of a Debian package for apt.ts, according to the `existing` or the `fresh` package lists.
# Prints `available VERSION` for each installed, downloadable or cached version, and `dependent NAME` for each
# installed package that requires the exact version of this one.
package=$1 package_lists=$2
. ./deb-dependents.sh
. ./fresh-lists.sh
deb_dependents "$package" | sed 's/^/dependent /'
dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$package" 2>/dev/null | sed -n 's/^installed /available /p'
if [ "$package_lists" = fresh ]; then fresh_lists || exit; fi
apt-cache madison "$package" | cut -d '|' -f 2 | tr -d ' ' | sed 's/^/available /'
for cached in "/var/cache/rollgate/$package="*; do if [ -d "$cached" ]; then echo "available ${cached##*=}"; fi; done
