# Ends well where dpkg-repack is there, or where a repository has it now: then it prints "offered". It changes nothing.
. ./fresh-lists.sh
could_install() { apt-get install -s -o Debug::NoLocking=true dpkg-repack >&2; }
if ! command -v dpkg-repack >/dev/null; then
  could_install || { fresh_lists && could_install; } || exit
  echo offered
fi
