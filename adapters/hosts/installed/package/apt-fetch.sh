# Stages Debian packages before a node is stopped. Installed packages are cached for a rollback. Other packages
# are downloaded by the command in the remaining arguments. Called by apt.ts.
# shellcheck disable=SC2086 # The individual package names contain no spaces.
is_installed=$1 package_names=$2 install_repack_command=$3; shift 3
. ./apt-cache.sh
if [ "$is_installed" = true ]; then retry_after_update cache_installed all "$install_repack_command" $package_names
else retry_after_update as_root "$@"; fi
