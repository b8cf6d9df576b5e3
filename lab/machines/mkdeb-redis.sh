#!/bin/bash
# Usage: mkdeb-redis.sh REPO
# Creates the apt repository REPO with Debian's Redis 7.0 packages, and copies that claim to be 7.2. The copies test
# the packaging, not the server. Called by with-machines.sh.
set -euo pipefail
repo=$1
d=$(mktemp -d); trap 'rm -rf "$d"' EXIT; cd "$d"
apt-get download -q redis-server redis-sentinel redis-tools libatomic1 libjemalloc2 liblzf1
for name in redis-server redis-sentinel redis-tools; do
  mv "$name"_*.deb "${name}_7.0.deb"
  dpkg-deb -R "${name}_7.0.deb" "$name"
  find "$name" -type f \( -name control -o -name redis-check-rdb \) -exec sed -i 's/7\.0\.15/7.2.15/g' {} +
  dpkg-deb --root-owner-group -Zgzip -z1 -b "$name" "${name}_7.2.deb"
done
dpkg-scanpackages -m . > Packages 2>/dev/null
mkdir -p "$repo"; mv ./*.deb Packages "$repo"
