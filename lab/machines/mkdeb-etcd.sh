#!/bin/bash
# Usage: mkdeb-etcd.sh ARTIFACT VERSION REPO
# Packages the etcd binaries in ARTIFACT with the layout and restart behavior of Debian's etcd-server, and
# adds the package to the apt repository REPO. Called by with-machines.sh.
set -euo pipefail
from=$1 version=$2 repo=$3
d=$(mktemp -d); trap 'rm -rf "$d"' EXIT; chmod 755 "$d"
mkdir -p "$d"/{DEBIAN,usr/bin,lib/systemd/system}
cp "$from"/{etcd,etcdutl} "$d/usr/bin/"
cat > "$d/lib/systemd/system/etcd.service" <<'C'
[Unit]
Description=etcd - highly-available key value store
After=network.target
Wants=network-online.target
[Service]
Environment=ETCD_DATA_DIR=/var/lib/etcd/default
EnvironmentFile=-/etc/default/%p
Type=notify
User=etcd
ExecStart=/usr/bin/etcd
Restart=on-abnormal
LimitNOFILE=65536
[Install]
WantedBy=multi-user.target
C
cat > "$d/DEBIAN/control" <<C
Package: etcd-server
Version: $version-1
Architecture: $(dpkg --print-architecture)
Maintainer: lab <lab@localhost>
Depends: init-system-helpers, libc6
Description: etcd $version for tests
C
# This is equivalent to the script that dh_installsystemd generates to restart a service after an upgrade.
cat > "$d/DEBIAN/postinst" <<'C'
#!/bin/sh
set -e
[ "$1" = configure ] || exit 0
id etcd >/dev/null 2>&1 || useradd -r -d /var/lib/etcd etcd
install -d -o etcd -g etcd -m 700 /var/lib/etcd
deb-systemd-helper unmask etcd.service >/dev/null || true
deb-systemd-helper enable etcd.service >/dev/null || true
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || true
  action=start; [ -z "$2" ] || action=restart
  deb-systemd-invoke $action etcd.service >/dev/null || true
fi
C
chmod 755 "$d/DEBIAN/postinst"
dpkg-deb --root-owner-group -Zgzip -z1 -b "$d" "$repo/etcd-server_$version-1.deb" >/dev/null
(cd "$repo" && dpkg-scanpackages -m . > Packages 2>/dev/null)
