# Simulates the installation of the NAME=VERSION arguments for apt.ts. Prints apt's download URIs and:
# - `cached` if all packages are in rollgate's cache.
# - `outdated-lists` if the host's package lists are outdated.
# - `sum SHA256` and `size KB` for each package, and `free KB` for /usr and /var.
# Exits with 44 if apt cannot install the packages and they are not all cached.
#
# The cache holds packages that a run saved for a rollback. `fresh_lists` switches apt to a temporary download
# of the current package lists. The caller hashes the `sum` lines to identify the package set.
. ./apt-cache.sh
. ./fresh-lists.sh
simulate() {
  apt-get install -y --no-remove --reinstall --allow-downgrades --allow-change-held-packages --no-install-recommends -o Debug::NoLocking=true --print-uris "$@"
}
all_cached() { for package; do is_cached "$package" || return 1; done; }
if all_cached "$@"; then echo cached; fi
if ! simulate "$@"; then
  # Cached packages need no repository. Their names and versions stand in for the checksums.
  if all_cached "$@"; then printf 'sum %s\n' "$@"; exit; fi
  # The host's package lists may predate the version.
  fresh_lists && simulate "$@" || exit 44
  echo outdated-lists
fi
apt-cache show --no-all-versions "$@" | sed -n 's/^SHA256: /sum /p; s/^Installed-Size: /size /p'
# Old and new files coexist during an installation, so the full size must be free.
df -k --output=avail /usr /var | sed '1d; s/^ */free /'
