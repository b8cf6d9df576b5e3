# Prints the NAME=VERSION arguments that no apt repository currently provides. Called by `checkAvailability`.
. ./apt-cache.sh
. ./fresh-lists.sh
fresh_lists || exit
for package; do is_downloadable "${package%%=*}" "${package#*=}" || echo "$package"; done
