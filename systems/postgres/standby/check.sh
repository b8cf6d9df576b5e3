# Whether the copy, which follows the source, could be upgraded and configured.
. ./new.sh
initialise "$@"; upgrade --check; configure >/dev/null
cd / && rm -rf "$new"
