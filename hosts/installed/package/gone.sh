# Prints those of the installed packages, NAME=VERSION, that no repository has now.
. ./keep.sh
. ./fresh-lists.sh
fresh_lists || exit
for package; do is_offered "${package%%=*}" "${package#*=}" || echo "$package"; done
