# `$1` our own token, or nothing: then nothing is compared. Then what changes something. The file of the latest is open as 3, and again
# as 4 to write it: of one length, so that the new one takes the place of the old one.
. ../records/fencing-token.sh
if [ -n "$1" ]; then lock_token || exit 74; advance_token "$1" >&4; fi
shift
"$@" 3<&- 4>&-
