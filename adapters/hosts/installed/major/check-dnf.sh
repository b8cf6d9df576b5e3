# Checks that the repositories offer a new major version. The arguments and output are those of check-apt.sh,
# but dependencies are not resolved, because dnf requires root for that.
wanted=$1; shift
is_available() { rpm -q --quiet "$1" || [ -n "$(dnf repoquery -q -y --disableexcludes=main "$1")" ]; }
for name in $wanted; do is_available "$name" || { echo "no enabled repository provides $name" >&2; exit 44; }; done
for name; do is_available "$name" || echo "missing $name"; done
