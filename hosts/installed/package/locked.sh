# Defines `locked NAME...`, which prints the packages that have a dnf version lock. See
# https://dnf-plugins-core.readthedocs.io/en/latest/versionlock.html.
locked() {
  list=$(sed -n 's/^locklist *= *//p' /etc/dnf/plugins/versionlock.conf 2>/dev/null)
  # A lock looks like `NAME-0:17.10-1.*`. sed removes everything from the epoch on, and a match prints the
  # name.
  for name; do ! sed -n 's/-[0-9]*:.*//p' "${list:-/dev/null}" | grep -qxF "$name" || echo "$name"; done
}
