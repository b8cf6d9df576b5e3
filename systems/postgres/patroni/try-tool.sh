# Succeeds if patronictl reaches the DCS and the REST API, as the watchdog requires. Prints the lines that name callbacks.
# `$2` the scope, `$3` the name of the member.
. ./own-tool.sh
said=$(ctl version "$2" "$3") || exit
echo "$said" | grep -q ': Patroni' || { echo "$said" >&2; exit 1; }
. ./print-callbacks.sh
