# What apt would fetch for these packages, and their digests. 44: it cannot install them, and not all are kept. It changes nothing.
. ./keep.sh
. ./fresh-lists.sh
look() {
  apt-get install -y --no-remove --reinstall --allow-downgrades --allow-change-held-packages --no-install-recommends -o Debug::NoLocking=true --print-uris "$@"
}
all_kept() { for package; do is_kept "$package" || return 1; done; }
! all_kept "$@" || echo kept
look "$@" || {
  ! all_kept "$@" || { printf 'sum %s\n' "$@"; exit; }
  # Its lists may be from before the version.
  fresh_lists && look "$@" || exit 44
  echo stale
}
apt-cache show --no-all-versions "$@" | sed -n 's/^SHA256: /sum /p; s/^Installed-Size: /size /p'
# What is installed anew lies beside what it replaces for a while; kB.
df -k --output=avail /usr /var | sed '1d; s/^ */free /'
