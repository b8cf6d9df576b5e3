# Usage: remove.sh WORK_DIRECTORY
#
# Stops the throwaway instances in a working directory of instance.sh, and removes the directory.
. ../clone/data-directory.sh
. ../clone/private-server.sh
[ -e "$1/throwaway" ] || exit 0
stop_server "$1/old" QUIT; stop_server "$1/new" QUIT
# The marker is removed last, so that an interrupted removal can be repeated.
find "$1" -mindepth 1 -maxdepth 1 ! -name throwaway -exec rm -rf {} + && rm -rf "$1"
