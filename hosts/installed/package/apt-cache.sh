# Functions that cache the installed Debian packages for a rollback, in directories that root owns. A package
# is downloaded if a repository provides it, and is otherwise rebuilt from its installed files. The including
# script sets `$repack_installer` to the command that installs dpkg-repack.
cache_dir=/var/cache/rollgate
# `is_cached NAME=VERSION` succeeds if the cache has a readable archive of that package.
is_cached() {
  for deb in "$cache_dir/$1"/*.deb; do dpkg-deb -c "$deb" >/dev/null 2>&1 && return; done
  return 1
}
# shellcheck disable=SC2086,SC2154 # The caller sets this command. Its words have no spaces.
install_repack() { as_root $repack_installer; }
is_offered() { apt-cache madison "$1" | cut -d '|' -f 2 | tr -d ' ' | grep -qxF "$2"; }
# `cache_packages ALL NAME...` skips packages that a repository still provides, unless ALL is non-empty.
cache_packages() {
  all=$1; shift
  for name; do
    version=$(dpkg-query -W -f '${db:Status-Status} ${Version}' "$name" 2>/dev/null | sed -n 's/^installed //p')
    # Skip a package that is not installed or is already cached.
    [ -n "$version" ] && ! is_cached "$name=$version" || continue
    if is_offered "$name" "$version"; then
      [ -n "$all" ] || continue
      as_root mkdir -p "$cache_dir/$name=$version" && as_root env -C "$cache_dir/$name=$version" apt-get download "$name=$version" || return
    else
      as_root mkdir -p "$cache_dir/$name=$version" || return
      command -v dpkg-repack >/dev/null || install_repack || { as_root apt-get update && install_repack; } || return
      as_root env -C "$cache_dir/$name=$version" DPKG_DEB_COMPRESSOR_TYPE=none dpkg-repack "$name" || return
    fi
  done
}
